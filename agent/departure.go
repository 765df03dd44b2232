package agent

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"lictor/gossip"
	"lictor/raftstore"
)

const (
	// leaveTimeout bounds how long a graceful leave may take.
	leaveTimeout = 15 * time.Second
	// handoverTimeout bounds the search for a new leader before this one stops.
	handoverTimeout = 2 * time.Second
	// finishTimeout bounds the wait for calls of other agents that are under way when a server stops.
	finishTimeout = 500 * time.Millisecond
	// removalTimeout bounds the wait of a leaving server for the others to take its vote.
	removalTimeout = 5 * time.Second
)

// Leave makes the agent leave the cluster gracefully, in leaveTimeout at most and whether or not who asked for it is
// still there. The owner then stops it. A second call waits for the first and returns the same.
//
// A server that leads hands the leadership over first. Then the other agents learn that this one has left, the leader takes
// a server's vote, and for leave_drain_time a server still answers those who have not heard yet.
func (a *Agent) Leave(ctx context.Context) error {
	a.leaving.Do(func() {
		a.departing.Store(true)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
		defer cancel()
		a.log.Info("leaving the cluster")
		others := a.handOver(ctx)
		a.local.StopSync()
		a.leaveErr = a.leavePools(ctx)
		if others {
			a.awaitRemoval(ctx)
		}
		close(a.left)
	})
	return a.leaveErr
}

// leavePools says goodbye in both pools at once.
func (a *Agent) leavePools(ctx context.Context) error {
	pools := []*gossip.Pool{a.wan, a.lan}
	errs := make([]error, len(pools))
	var all sync.WaitGroup
	for i, p := range pools {
		if p != nil {
			all.Go(func() { errs[i] = p.Leave(ctx) })
		}
	}
	all.Wait()
	return errors.Join(errs...)
}

// handOver makes another server the leader, if this one is, and tells whether there are other voters.
func (a *Agent) handOver(ctx context.Context) (others bool) {
	if a.server == nil || a.server.node == nil {
		return false
	}
	servers, _, err := a.server.node.Servers()
	if err != nil || !voterBeside(servers, a.id) {
		return false
	}
	if !a.server.node.Leads() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	if err := a.server.node.Handover(ctx); err != nil {
		a.log.Warn("failed to hand the leadership over", "error", err)
	}
	return true
}

// finishCalls answers the calls of other agents that this server has taken, and takes no more. Whoever is refused asks another server.
func (a *Agent) finishCalls() {
	if a.server == nil || a.server.calls == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
	defer cancel()
	a.server.calls.Drain(ctx)
}

func voterBeside(servers []raftstore.Server, id string) bool {
	for _, s := range servers {
		if s.Voter && s.ID != id {
			return true
		}
	}
	return false
}

// awaitRemoval waits until the leader has taken this server out of the cluster, so that the cluster does not count on it any
// more, and for leave_drain_time at least.
func (a *Agent) awaitRemoval(ctx context.Context) {
	drained := time.NewTimer(a.cfg.Raft.Performance.LeaveDrainTime)
	defer drained.Stop()
	waiting, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	err := a.server.node.Removed(waiting, a.server.memberElsewhere)
	a.route.removed.Store(true)
	if err != nil {
		a.log.Warn("the other servers have not yet removed this one from the cluster", "error", err)
	}
	select {
	case <-drained.C:
	case <-ctx.Done():
	}
}

// askElsewhere bounds a question to one server.
const askElsewhere = time.Second

// memberElsewhere tells whether this server is a member of the cluster, as the first other member that answers knows it: who is taken
// out does not hear of it.
func (s *server) memberElsewhere(ctx context.Context) (member bool, err error) {
	for _, t := range s.agent.route.roster.all() {
		if t.ID == s.agent.id {
			continue
		}
		var peers []string
		bounded, cancel := context.WithTimeout(ctx, askElsewhere)
		err = s.ask(bounded, t, raftstore.PeersMethod.Name, new(struct{}), &peers)
		cancel()
		if err == nil && slices.Contains(peers, t.Address) { // one that is not a member yet knows nothing
			return slices.Contains(peers, s.agent.cfg.Network.Endpoints.RPCAdvertise.String()), nil
		}
	}
	return true, err
}
