package expiry

import (
	"context"
	"time"

	"lictor/internal/foundation/retry"
)

// The outage rule: time counts against an item only while the leader could have received its renewal.
const (
	// confirmInterval is how often Hooks.Confirm is called while the queue has items.
	confirmInterval = 250 * time.Millisecond
	// runAhead is how long the clock keeps running after a confirmation.
	runAhead = 2 * confirmInterval
	// loggedGap is the shortest time between two confirmations that is logged.
	loggedGap = time.Second
	// outageGap is the longest time between two confirmations that only delays renewals. In a longer one, requests time out and
	// load balancers give up, so renewals are lost. The queue then restarts every deadline, as a new leader does.
	outageGap = 5 * time.Second
)

// A clock stops while it is not confirmed. It needs no goroutine to stop, so it is right even after the process was frozen.
type clock struct {
	confirmed time.Time     // real time of the last confirmation; zero while the queue is empty, when the clock never stops
	behind    time.Duration // how long the clock was stopped before that
}

// stoppedFor returns how long the clock has been stopped at a real time, or 0 if it is running.
func (c *clock) stoppedFor(at time.Time) time.Duration {
	if c.confirmed.IsZero() {
		return 0
	}
	return max(0, at.Sub(c.confirmed)-runAhead)
}

func (c *clock) now() time.Time {
	at := time.Now()
	return at.Add(-c.behind - c.stoppedFor(at))
}

// confirm lets the clock run, and returns the time since the previous confirmation.
func (c *clock) confirm() (gap time.Duration) {
	at := time.Now()
	if !c.confirmed.IsZero() {
		gap = at.Sub(c.confirmed)
	}
	c.behind += c.stoppedFor(at)
	c.confirmed = at
	return gap
}

// release lets the clock run without confirmations.
func (c *clock) release() {
	c.confirm()
	c.confirmed = time.Time{}
}

// Now returns the time on the queue's clock, which stops during outages. Compare it only with other results of Now.
func (q *Queue) Now() time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.clock.now()
}

// keepTime confirms the clock until ctx is done. It does not wait for Hooks.Expire, because a slow write is no outage.
func (q *Queue) keepTime(ctx context.Context) {
	for retry.Sleep(ctx, confirmInterval) == nil {
		if q.releaseIfEmpty() {
			select {
			case <-q.filled:
			case <-ctx.Done():
			}
			continue
		}
		if q.hooks.Confirm(ctx) == nil {
			q.logGap(q.confirm())
		}
	}
}

func (q *Queue) releaseIfEmpty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.timers) > 0 {
		return false
	}
	q.clock.release()
	return true
}

func (q *Queue) confirm() (gap time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	gap = q.clock.confirm()
	if gap > outageGap {
		q.outageEnded = true
		retry.Wake(q.wake)
	}
	return gap
}

func (q *Queue) logGap(gap time.Duration) {
	switch duration := gap.Round(100 * time.Millisecond); {
	case gap > outageGap:
		q.log.Warn("restarted all TTLs after an outage", "duration", duration.String())
	case gap > loggedGap:
		q.log.Warn("delayed all TTLs, because the leader was paused or could not be reached", "duration", duration.String())
	}
}
