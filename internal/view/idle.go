package view

import (
	"context"
	"time"
)

// A subscription always runs while it has waiters. Without any it is idle, and this file decides how long it stays.

const (
	// maxIdleKey limits the arguments of a subscription that outlives its waiters. They count towards the server's limit
	// on pending bytes per connection.
	maxIdleKey = 4 << 10
	// remoteIdleTimeout replaces IdleTimeout after a client agent's blocking query to another datacenter. The relaying
	// server cannot tell an idle subscription from a used one, and shares its limit among all agents.
	remoteIdleTimeout = 2 * time.Second
	idleSweepInterval = time.Second // the least time between runs of closeIdleStreams
	// emptyIdleTimeout replaces IdleTimeout while the result is an empty list that wakes (list.Query.WakesWhileEmpty), because its
	// stream gets a message for each write to other rows.
	emptyIdleTimeout = 3 * time.Second
)

// expectWaiter exempts the entry from eviction during the fetch with which a blocking query starts.
func (e *remoteEntry) expectWaiter() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.addWaiters(0)
}

// join adds a waiter and subscribes. It fails after Views.Stop; otherwise the caller must call leave.
func (e *remoteEntry) join() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.startSubscription(); err != nil {
		return err
	}
	e.addWaiters(1)
	e.views.Metrics.Blocking.Add(1)
	e.recountIdle()
	return nil
}

// leave removes a waiter. The subscription stays open for the caller's next blocking query if the limits allow.
func (e *remoteEntry) leave() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.addWaiters(-1)
	e.views.Metrics.Blocking.Add(-1)
	e.recountIdle()
	if !e.sub.countedIdle {
		return
	}
	v := e.views
	if v.idleStreams.Load() > v.MaxIdleStreams {
		v.closeIdleStreams()
	}
	switch {
	case e.evicted || len(e.request.Args)+len(e.key.reader) > maxIdleKey || v.idleStreams.Load() > v.MaxIdleStreams:
		e.unsubscribe(nil)
	case v.Log == nil && e.key.datacenter != "":
		e.scheduleIdleCheck(remoteIdleTimeout)
	default:
		e.scheduleIdleCheck(v.IdleTimeout)
	}
}

// scheduleIdleCheck makes checkIdle run within timeout. The caller holds e.mu.
func (e *remoteEntry) scheduleIdleCheck(timeout time.Duration) {
	e.sub.idleDeadline = e.views.clock() + timeout
	if e.sub.empty && e.waiters == 0 {
		timeout = min(timeout, emptyIdleTimeout)
	}
	e.sub.idleTimer.Reset(timeout)
}

// trackEmpty moves the idle check when a stream's list becomes empty or gets rows. The deadline stays, so that writes cannot keep
// an unused stream open. The caller holds e.mu.
func (e *remoteEntry) trackEmpty() {
	r := e.snapshot.Load().result
	if empty := r != nil && !e.query.summary && r.isSummary(); empty != e.sub.empty {
		e.sub.empty = empty
		e.scheduleIdleCheck(e.sub.idleDeadline - e.views.clock())
	}
}

// recountIdle updates Views.idleStreams after a change of the state or the waiters. The caller holds e.mu.
func (e *remoteEntry) recountIdle() {
	idle := e.waiters == 0 && e.snapshot.Load().state != inactive
	if idle && !e.sub.countedIdle {
		e.views.idleStreams.Add(1)
	} else if !idle && e.sub.countedIdle {
		e.views.idleStreams.Add(-1)
	}
	e.sub.countedIdle = idle
}

// trySubscribe subscribes for cached reads if the limits allow, and reports whether a subscription runs.
func (e *remoteEntry) trySubscribe() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.snapshot.Load().state != inactive {
		return true
	}
	return !e.evicted && e.views.admitIdleStream() && e.startSubscription() == nil
}

// markRead makes the subscription survive the next idle check.
func (e *remoteEntry) markRead() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.publish(func(s *snapshot) { s.recentlyRead = true })
}

// checkIdle ends the subscription of ctx unless it has waiters or was read since the last check.
func (e *remoteEntry) checkIdle(ctx context.Context) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case e.waiters > 0:
		e.scheduleIdleCheck(e.views.IdleTimeout)
	case e.snapshot.Load().recentlyRead:
		e.publish(func(s *snapshot) { s.recentlyRead = false })
		e.scheduleIdleCheck(e.views.IdleTimeout)
	default:
		e.unsubscribe(nil)
	}
}

// admitIdleStream reports whether the limits allow one more idle subscription.
func (v *Views) admitIdleStream() bool {
	if v.idleStreams.Load() >= v.MaxIdleStreams {
		v.closeIdleStreams()
	}
	return v.idleStreams.Load() < v.MaxIdleStreams && v.bytes.Load()-v.pinnedBytes.Load() <= v.MaxBytes
}

// closeIdleStreams ends the idle subscriptions without a recent cached read besides the one that started them, so that keys
// that are read once do not displace those that are read repeatedly. It ends those of retained results only if there are no
// others. The caller may hold an entry's mutex.
func (v *Views) closeIdleStreams() {
	last, now := v.lastIdleSweep.Load(), int64(v.clock())
	if now-last < int64(idleSweepInterval) || !v.lastIdleSweep.CompareAndSwap(last, now) {
		return
	}
	if !v.closeUnread(false) {
		v.closeUnread(true)
	}
}

// closeUnread is one pass of closeIdleStreams, over the retained results or the others. It reports whether it ended a subscription.
func (v *Views) closeUnread(retained bool) (closed bool) {
	for _, value := range v.entries.Range {
		if e, ok := value.(*remoteEntry); ok && e.retained.Load() == retained && e.mu.TryLock() {
			if e.sub.countedIdle && !e.snapshot.Load().recentlyRead {
				e.unsubscribe(nil)
				closed = true
			}
			e.mu.Unlock()
		}
	}
	return closed
}
