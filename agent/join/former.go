package join

import (
	"context"
	"math/rand/v2"
	"slices"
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

// A search looks for a client agent's former cluster. It also runs without retry_join, because one client's join moves its whole pool.
type search struct {
	discoveries, failures retry.Backoff
	addresses             []string
	discoveryDue          time.Time
	server                gossip.Member // the last one found
}

func (l *Loop) former() gossip.FormerClusters { return gossip.FormerClusters{Pool: l.cfg.Pool} }

func (l *Loop) stepFormer(ctx context.Context, next action, s situation) time.Duration {
	src := &l.sources[Former]
	src.progress = progress{scheduled: next == schedule, asked: next == goBack}
	switch next {
	case findFormer:
		src.attempts, src.found = 1, l.find(ctx, l.search)
		return 0
	case askOrigin:
		src.progress = progress{found: s.found, asked: true, copies: l.findCopies(ctx)}
		return 0
	case stay:
		if c := s.copies[slices.IndexFunc(s.copies, clusterCopy.isRebuild)]; l.former().Replace(c.former, c.current) {
			l.cfg.Log.Warn("staying in a cluster that was rebuilt from the former cluster's snapshot; to go back, correct retry_join, run lictor leave and start again",
				"cluster", c.current, "former_cluster", c.former, "restored_ago", c.age.Round(time.Second), "last_contact_ago", c.silence.Round(time.Second))
		}
	case schedule:
		if l.search == nil {
			l.cfg.Log.Warn("this agent has joined another cluster, and will return when its former servers have a leader; to stay, run lictor join on it",
				"cluster", l.cfg.Pool.ClusterID())
			backoff := retry.Backoff{Min: minReturnBackoff, Max: maxReturnBackoff, Jitter: true}
			l.search = &search{discoveries: backoff, failures: backoff}
		}
		mean := max(minBackoff, l.cfg.Interval, time.Duration(s.members)*searchDelayPerMember)
		return mean/2 + rand.N(mean)
	case goBack:
		return l.tryReturn(ctx, l.search.server, s.copies)
	case forget:
		l.former().Forget()
	}
	l.search = nil
	return l.cfg.Tick.Next(checkInterval)
}

func (l *Loop) find(ctx context.Context, s *search) (found bool) {
	if time.Now().After(s.discoveryDue) {
		s.addresses, _ = l.discoverer.Discover(ctx, l.cfg.Addresses()) // the former servers' addresses are tried in any case
		s.discoveryDue = time.Now().Add(s.discoveries.Next())
	}
	s.server, found = l.former().Find(ctx, s.addresses, func(m gossip.Member) bool { return l.hasLeader(ctx, m) })
	return found
}

func (l *Loop) tryReturn(ctx context.Context, server gossip.Member, copies []clusterCopy) time.Duration {
	reason := "the current cluster is not known to be rebuilt from it"
	if slices.ContainsFunc(copies, func(c clusterCopy) bool { return c.former == server.Meta.ClusterID && c.age >= 0 }) {
		reason = "the current cluster was restored before the last contact with its servers"
	}
	l.cfg.Log.Info("returning to the former cluster", "cluster", server.Meta.ClusterID, "server", server.Name, "reason", reason)
	if err := l.former().Return(ctx, server); err != nil && l.active(ctx) {
		l.cfg.Log.Error("failed to return to the former cluster", "error", err)
		return l.search.failures.Next()
	}
	return 0
}

// hasLeader reports whether a server responds to RPC and knows a leader.
func (l *Loop) hasLeader(ctx context.Context, server gossip.Member) bool {
	var leader string
	return l.call(ctx, server, raftstore.LeaderMethod.Name, &leader) == nil && leader != ""
}

// call sends an RPC without arguments to a server of any cluster.
func (l *Loop) call(ctx context.Context, server gossip.Member, method string, result any) error {
	ctx, cancel := context.WithTimeout(ctx, router.ProbeTimeout)
	defer cancel()
	args, err := rpc.Append(nil, &struct{}{})
	if err != nil {
		return err
	}
	reply, err := l.cfg.Router.Pool.CallUnpooled(ctx, router.TargetOf(server), rpc.Header{Direct: true}, method, args)
	if err != nil {
		return err
	}
	return rpc.Decode(reply, result)
}
