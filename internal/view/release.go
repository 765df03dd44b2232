package view

import (
	"sync/atomic"
	"time"

	"lictor/internal/view/rowset"
)

// A server releases small local results that nobody watches, also while the cache has room. Remote entries never expire by age, because
// they keep a lagging server from returning an older result.
const (
	sweepInterval = 10 * time.Second
	// idleSweeps is how long a result stays without a read.
	idleSweeps = int64(10 * time.Minute / sweepInterval)
	// outdatedSweeps is the same for a result that may be the last to hold overwritten values.
	outdatedSweeps = 1
)

// A readMark is Views.sweeps at the last read.
type readMark struct{ atomic.Int64 }

func (m *readMark) set(v *Views) {
	if now := v.sweeps.Load(); m.Load() != now { // a store on each read would contend
		m.Store(now)
	}
}

// scheduleSweep must follow the addition of a local entry.
func (v *Views) scheduleSweep() {
	if v.ctx.Err() == nil && !v.sweepScheduled.Swap(true) {
		time.AfterFunc(sweepInterval, v.sweep)
	}
}

// sweep releases the local entries that are no longer worth their memory, and repeats while others remain.
func (v *Views) sweep() {
	v.sweepScheduled.Store(false)
	v.sweeps.Add(1)
	now, remaining := v.clock(), false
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
	if remaining {
		v.scheduleSweep()
	}
}

// isDispensable reports whether the entry is small, and has gone unread for long enough.
func (e *localEntry) isDispensable() bool {
	read, s := e.read.Load(), e.shared
	if s != nil && s.refs.Load() == 1 { // the list would go too
		read = max(read, s.borrowed.Load())
	}
	r, unread := e.current.Load(), e.views.sweeps.Load()-read-1 // in whole intervals
	switch {
	case unread < outdatedSweeps:
		return false
	case r == nil:
		return unread >= idleSweeps
	case unread >= idleSweeps:
		return r.encodedSize() < rowset.LargeSize
	}
	// A summary holds no values. An outdated list still saves the next read a scan, which can be long however few rows match.
	return !r.Fresh() && !e.query.summary && (s == nil || !s.costly.Load()) && r.encodedSize() < rowset.LargeSize
}
