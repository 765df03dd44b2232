package join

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

// A search looks for a client agent's former cluster. It also runs without retry_join, because one client's join moves its whole pool.
type search struct {
	discoveries, failures retry.Backoff
	addresses             []string
	discoveryDue          time.Time
}

func (l *Loop) former() gossip.FormerClusters { return gossip.FormerClusters{Pool: l.cfg.Pool} }

func (l *Loop) stepFormer(ctx context.Context, next action, s situation) time.Duration {
	l.sources[Former].scheduled = next == schedule
	switch next {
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
		return l.tryReturn(ctx, l.search)
	case forget:
		l.former().Forget()
	}
	l.search = nil
	return checkInterval
}

func (l *Loop) tryReturn(ctx context.Context, s *search) time.Duration {
	if time.Now().After(s.discoveryDue) {
		s.addresses, _ = Discover(ctx, l.cfg.Addresses()) // the former servers' addresses are tried in any case
		s.discoveryDue = time.Now().Add(s.discoveries.Next())
	}
	server, found := l.former().Find(ctx, s.addresses, func(m gossip.Member) bool { return l.hasLeader(ctx, m) })
	if !found || !l.active(ctx) {
		return 0
	}
	l.cfg.Log.Info("returning to the former cluster", "cluster", server.Meta.ClusterID, "server", server.Name)
	if err := l.former().Return(ctx, server); err != nil && l.active(ctx) {
		l.cfg.Log.Error("failed to return to the former cluster", "error", err)
		return s.failures.Next()
	}
	return 0
}

// hasLeader reports whether a server responds to RPC and knows a leader.
func (l *Loop) hasLeader(ctx context.Context, server gossip.Member) bool {
	ctx, cancel := context.WithTimeout(ctx, router.ProbeTimeout)
	defer cancel()
	args, err := rpc.Append(nil, &struct{}{})
	if err != nil {
		return false
	}
	reply, err := l.cfg.Router.Pool.CallUnpooled(ctx, router.TargetOf(server), rpc.Header{Direct: true}, raftstore.LeaderMethod.Name, args)
	var leader string
	return err == nil && rpc.Decode(reply, &leader) == nil && leader != ""
}
