// Package busycaller makes the expensive work of one caller wait in a fair queue.
package busycaller

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"lictor/internal/foundation/fairqueue"
)

// A Caller has used up its start permits. It holds no seat, so other callers still run.
type Caller struct {
	queue  *fairqueue.Queue
	caller fairqueue.Caller
	// Release returns the permits. The end of the test does too.
	Release func()
}

// New takes all start permits of a caller.
func New(t testing.TB, queue *fairqueue.Queue, caller fairqueue.Caller) *Caller {
	var parked fairqueue.Mutex
	parked.Lock(nil)
	var holders sync.WaitGroup
	var cancels []context.CancelFunc
	c := &Caller{queue: queue, caller: caller, Release: func() {
		for _, cancel := range cancels {
			cancel()
		}
		holders.Wait()
	}}
	t.Cleanup(c.Release)
	for {
		ctx, cancel := context.WithCancel(t.Context())
		cancels = append(cancels, cancel)
		started := make(chan struct{})
		holders.Go(func() {
			_ = queue.Do(ctx, caller, func(w *fairqueue.Work) error { // ends only with ctx
				w.Count(fairqueue.FreeCost + 1)
				close(started)
				parked.Lock(w)
				return nil
			})
		})
		if c.WaitsBefore(started) {
			for cancel(); c.Waits(); {
				time.Sleep(time.Millisecond)
			}
			return c
		}
	}
}

// Waits reports whether work of the caller waits to start.
func (c *Caller) Waits() bool {
	return slices.ContainsFunc(c.queue.Backlogs(), func(b fairqueue.Backlog) bool { return b.Caller == c.caller })
}

// WaitsBefore blocks until work of the caller waits to start or done is closed, and reports whether it was the former.
func (c *Caller) WaitsBefore(done <-chan struct{}) bool {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !c.Waits() {
		select {
		case <-done:
			return false
		case <-tick.C:
		}
	}
	return true
}
