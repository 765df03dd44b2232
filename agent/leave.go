package agent

import (
	"context"
	"errors"
	"sync"
	"time"

	"lictor/gossip"
)

const (
	// leaveTimeout bounds how long a graceful leave may take.
	leaveTimeout = 15 * time.Second
)

// Leave makes the agent leave the cluster gracefully, in leaveTimeout at most and whether or not who asked for it is
// still there. The owner then stops it. A second call waits for the first and returns the same.
//
// A server that leads hands the leadership over first. Then the other agents learn that this one has left, the leader takes
// a server's vote, and for leave_drain_time a server still answers those who have not heard yet.
func (a *Agent) Leave(ctx context.Context) error {
	a.leaving.Do(func() {
		a.pools.departing.Store(true)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
		defer cancel()
		a.Log.Info("leaving the cluster")
		others := a.server != nil && a.server.TransferLeadership(ctx)
		a.local.StopSync()
		a.leaveErr = a.pools.leavePools(ctx)
		if others {
			a.server.AwaitRemoval(ctx)
		}
		close(a.left)
	})
	return a.leaveErr
}

// leavePools says goodbye in both pools at once.
func (gp *gossipPools) leavePools(ctx context.Context) error {
	pools := []*gossip.Pool{gp.wan, gp.lan}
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
