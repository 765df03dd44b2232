package agent

import (
	"context"
	"errors"
	"sync"
	"time"

	"lictor/gossip"
	"lictor/raftstore/autopilot"
)

const (
	// leaveTimeout limits a graceful leave.
	leaveTimeout = 15 * time.Second
)

// Leave implements httpapi.Process.
func (p process) Leave(ctx context.Context, force bool) error {
	if !force {
		if _, err := p.awaitTurn(ctx, autopilot.Leave); err != nil {
			p.Log.Warn("leave refused", "error", err)
			return err
		}
	}
	return p.Agent.Leave(ctx)
}

// Leave leaves the cluster gracefully within leaveTimeout, even if the caller cancels. It does not stop the agent. Later calls
// wait for the first and return its result. A leader transfers leadership before it leaves the gossip pools. A server then
// waits for its removal from Raft and serves requests for leave_drain_time. It does not wait for a turn, because a signal
// cannot be refused.
func (a *Agent) Leave(ctx context.Context) error {
	a.leaving.Do(func() {
		a.pools.leaving.Store(true)
		a.markStopping()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
		defer cancel()
		a.Log.Info("leaving the cluster")
		a.watches.StopSingletons() // leaving would invalidate their sessions before they record their last run
		a.local.StopProbes()
		hasOtherVoters := a.server != nil && a.server.Departure.TransferLeadership(ctx)
		a.local.Leave()
		a.leaveErr = a.pools.leavePools(ctx)
		if hasOtherVoters {
			a.server.Departure.AwaitRemoval(ctx)
		}
		close(a.left)
	})
	return a.leaveErr
}

// leavePools leaves both gossip pools concurrently.
func (gp *gossipPools) leavePools(ctx context.Context) error {
	pools := []*gossip.Pool{gp.runningWAN(), gp.lan}
	errs := make([]error, len(pools))
	var wg sync.WaitGroup
	for i, p := range pools {
		if p != nil {
			wg.Go(func() { errs[i] = p.Leave(ctx) })
		}
	}
	wg.Wait()
	return errors.Join(errs...)
}
