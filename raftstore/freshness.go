package raftstore

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A commitPoint says that no entry after index was committed before a time on this server's clock.
type commitPoint struct {
	index uint64
	at    time.Time
}

// Points that are not applied yet are retained at this resolution, for longer than it takes to stall. Dropping one can only make
// the state seem older.
const (
	commitPointSpacing = 100 * time.Millisecond
	maxCommitPoints    = 128
)

// freshness tracks when the applied state last had every committed write. It needs no synchronized clocks.
type freshness struct {
	mu     sync.Mutex                    // serializes record
	points atomic.Pointer[[]commitPoint] // immutable; the first has index 0, and stands for all applied points
}

// record adds a point, and merges those that are applied.
func (f *freshness) record(point commitPoint, isApplied func(index uint64) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	old := f.load()
	points := make([]commitPoint, 1, len(old)+2)
	for _, p := range append(slices.Clip(old), point) {
		last := len(points) - 1
		switch {
		case !p.at.After(points[0].at):
		case isApplied(p.index):
			points[0].at = p.at
		case last > 1 && (len(points) == maxCommitPoints || points[last].at.Sub(points[last-1].at) < commitPointSpacing):
			points[last] = p
		default:
			points = append(points, p)
		}
	}
	f.points.Store(&points)
}

// currentAt returns the latest time at which the state at an index had every committed write. It takes no lock.
func (f *freshness) currentAt(applied uint64) (at time.Time) {
	for _, p := range f.load() {
		if p.index <= applied && p.at.After(at) {
			at = p.at
		}
	}
	return at
}

func (f *freshness) load() []commitPoint {
	if points := f.points.Load(); points != nil {
		return *points
	}
	return nil
}
