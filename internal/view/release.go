package view

import (
	"sync/atomic"
	"time"

	"lictor/internal/view/rowset"
)

// A server releases small local results that nobody watches, also while the cache has room. Remote entries never expire by age, because
// they keep a lagging server from returning an older result.
const (
	// A sweep runs after sweepInterval, or after a tick if the state has had sweepAfterWrites more log entries.
	tick             = time.Second
	sweepInterval    = 10 * tick
	sweepAfterWrites = 256

	// idleTime is how long a result stays without a read.
	idleTime = 10 * time.Minute
	// outdatedTime is the same for a result that may be the last to hold overwritten values.
	outdatedTime = 10 * time.Second
)

// A sweeper is the state of Views.sweep.
type sweeper struct {
	scheduled atomic.Bool
	clock     atomic.Int64 // a time.Duration that advances by ticks while there are local entries; cheaper to read than the time

	// Only the goroutine that has set scheduled uses these.
	lastRun     time.Duration
	lastApplied uint64
}

// A readMark is the sweeper's clock at the last read.
type readMark struct{ atomic.Int64 }

func (m *readMark) set(v *Views) {
	if now := v.sweeper.clock.Load(); m.Load() != now { // a store on each read would contend
		m.Store(now)
	}
}

// scheduleSweep must follow the addition of a local entry.
func (v *Views) scheduleSweep() {
	if v.ctx.Err() == nil && !v.sweeper.scheduled.Swap(true) {
		time.AfterFunc(tick, v.sweepIfDue)
	}
}

// sweepIfDue runs once per tick while there are local entries.
func (v *Views) sweepIfDue() {
	s := &v.sweeper
	now, applied := time.Duration(s.clock.Add(int64(tick))), v.Log.DB().Applied()
	due := now-s.lastRun >= sweepInterval || applied-s.lastApplied >= sweepAfterWrites
	if due {
		s.lastRun, s.lastApplied = now, applied
	}
	s.scheduled.Store(false)
	if !due || v.sweep() {
		v.scheduleSweep()
	}
}

// sweep releases the local entries that are no longer worth their memory, and reports whether others remain.
func (v *Views) sweep() (remaining bool) {
	now := v.clock()
	for _, value := range v.entries.Range {
		e, ok := value.(*localEntry)
		if !ok {
			continue
		}
		if e.watchedUntil() > now {
			e.read.set(v)
		}
		if !e.isDispensable() || !e.evict() {
			remaining = true
		}
	}
	return remaining
}

// isDispensable reports whether the entry is small, and has gone unread for long enough.
func (e *localEntry) isDispensable() bool {
	read, s := e.read.Load(), e.shared
	if s != nil && s.refs.Load() == 1 { // the list would go too
		read = max(read, s.borrowed.Load())
	}
	r, unread := e.current.Load(), time.Duration(e.views.sweeper.clock.Load()-read)
	switch {
	case unread <= outdatedTime:
		return false
	case r == nil:
		return unread > idleTime
	case unread > idleTime:
		return r.encodedSize() < rowset.LargeSize
	}
	// A summary holds no values. An outdated list still saves the next read a scan, which can be long however few rows match.
	return !r.Fresh() && !e.query.summary && (s == nil || !s.costly.Load()) && r.encodedSize() < rowset.LargeSize
}
