package view

import (
	"context"
	"sync"
	"time"

	"lictor/internal/state"
)

// leaderCheckInterval is how often a server with streams checks for a leader, and how long it may lack one before it ends them, so
// that the subscribers move to another server.
const leaderCheckInterval = 5 * time.Second

// A leaderCheck is the one periodic check that all streams share, so that an idle stream costs no CPU time.
type leaderCheck struct {
	mu     sync.Mutex    // guards failed
	failed chan struct{} // nil while no check is scheduled
}

// leaderCheckFailed returns a channel that is closed when a periodic check next fails. The checks run until then, or until Stop.
func (v *Views) leaderCheckFailed() <-chan struct{} {
	c := &v.leaderCheck
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failed == nil {
		c.failed = make(chan struct{})
		v.scheduleLeaderCheck()
	}
	return c.failed
}

func (v *Views) scheduleLeaderCheck() {
	time.AfterFunc(leaderCheckInterval, func() { _ = v.spawn(v.runLeaderCheck) }) // Stop ends the streams itself
}

func (v *Views) runLeaderCheck() {
	ctx, cancel := context.WithTimeout(v.ctx, leaderCheckInterval)
	defer cancel()
	if _, err := v.checkLeader(ctx, state.FailFast); err == nil {
		v.scheduleLeaderCheck()
		return
	}
	c := &v.leaderCheck
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.failed)
	c.failed = nil
}

// checkLeader returns the staleness of local state, and fails if the leader has been gone for too long.
func (v *Views) checkLeader(ctx context.Context, caller state.Caller) (state.ReadMeta, error) {
	return v.Log.ReadBarrier(ctx, state.ReadOptions{Consistency: state.Stale, MaxStale: leaderCheckInterval, Caller: caller})
}
