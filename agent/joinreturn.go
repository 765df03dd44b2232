package agent

import (
	"context"
	"math/rand/v2"
	"time"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

const (
	// searchDelayPerMember limits all client agents of a pool to about 20 searches a second. Each may transfer member lists.
	searchDelayPerMember = 50 * time.Millisecond
	// Backoff of cloud discovery, because a former cluster may never return, and of failed returns, which interrupt the agent.
	minReturnBackoff = time.Minute
	maxReturnBackoff = time.Hour
)

// A returner brings a client agent back to its former cluster once that has a leader. It runs until the agent leaves or stops, also
// without retry_join, because one client's join moves its whole pool.
type returner struct {
	*gossipPools
	route  *router.Router
	former gossip.FormerClusters
}

func (r *returner) run() {
	for r.sleep(joinCheckInterval) {
		if r.isAway() {
			r.Log.Warn("this agent has joined another cluster, and will return when its former servers have a leader; to stay, run lictor join on it",
				"cluster", r.lan.ClusterID())
			r.search()
		}
	}
}

// isAway reports whether there is a former cluster. A cutover to Consul's servers drops them all.
func (r *returner) isAway() bool {
	if r.route.Servers.RunsConsul() {
		r.former.Forget()
	}
	return r.former.Exist()
}

// search runs until no former cluster is left.
func (r *returner) search() {
	discoveries := retry.Backoff{Min: minReturnBackoff, Max: maxReturnBackoff, Jitter: true}
	failures := discoveries
	var addresses []string
	var discoveryDue time.Time
	for r.sleep(r.searchDelay()) && r.isAway() {
		if time.Now().After(discoveryDue) {
			addresses, _ = discover(r.ctx, r.Cfg.Join.RetryJoin) // the former servers' addresses are tried in any case
			discoveryDue = time.Now().Add(discoveries.Next())
		}
		server, found := r.former.Find(r.ctx, addresses, r.hasLeader)
		if !found || !r.active() {
			continue
		}
		r.Log.Info("returning to the former cluster", "cluster", server.Meta.ClusterID, "server", server.Name)
		if err := r.former.Return(r.ctx, server); err != nil && r.active() {
			r.Log.Error("failed to return to the former cluster", "error", err)
			r.sleep(failures.Next())
		}
	}
}

func (r *returner) searchDelay() time.Duration {
	members, _ := r.lan.Live()
	mean := max(minJoinBackoff, r.Cfg.Join.RetryInterval, time.Duration(members)*searchDelayPerMember)
	return mean/2 + rand.N(mean)
}

// hasLeader reports whether a server responds to RPC and knows a leader.
func (r *returner) hasLeader(server gossip.Member) bool {
	ctx, cancel := context.WithTimeout(r.ctx, router.ProbeTimeout)
	defer cancel()
	args, err := rpc.Append(nil, &struct{}{})
	if err != nil {
		return false
	}
	reply, err := r.route.Pool.CallUnpooled(ctx, router.TargetOf(server), rpc.Header{Direct: true}, raftstore.LeaderMethod.Name, args)
	var leader string
	return err == nil && rpc.Decode(reply, &leader) == nil && leader != ""
}
