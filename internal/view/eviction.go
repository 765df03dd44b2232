package view

import (
	"cmp"
	"slices"
	"time"
)

// A usage is an amount of cache space.
type usage struct{ count, bytes int64 }

func (u usage) plus(o usage) usage       { return usage{u.count + o.count, u.bytes + o.bytes} }
func (u usage) minus(o usage) usage      { return usage{u.count - o.count, u.bytes - o.bytes} }
func (u usage) threeQuarters() usage     { return usage{u.count * 3 / 4, u.bytes * 3 / 4} }
func (u usage) exceeds(limit usage) bool { return u.count > limit.count || u.bytes > limit.bytes }

func (v *Views) limit() usage { return usage{v.MaxEntries, v.MaxBytes} }

// retainedLimit is the part of limit that retained results may take.
func (v *Views) retainedLimit() usage { return v.limit().threeQuarters() }

// unwatched returns the usage that counts towards the limit.
func (v *Views) unwatched() usage {
	return usage{v.count.Load() - v.pinnedCount.Load(), v.bytes.Load() - v.pinnedBytes.Load()}
}

// A priority is an entry's position in the eviction order.
type priority struct {
	retained   bool // see Result.Retain
	subscribed bool
	lastUsed   uint64
}

// A candidate is an entry that trim may evict, with the priority and size that it had when trim started.
type candidate struct {
	priority
	entry interface {
		priority() priority
		evict() bool
	}
	size usage
}

// evictionOrder puts entries without a subscription first, and then the least recently used.
func evictionOrder(a, b candidate) int {
	switch {
	case a.subscribed == b.subscribed:
		return cmp.Compare(a.lastUsed, b.lastUsed)
	case a.subscribed:
		return 1
	}
	return -1
}

func (v *Views) trimIfFull() {
	if v.unwatched().exceeds(v.limit()) {
		v.trim()
	}
	v.trimDerived()
}

// trim evicts unwatched results, and the derived values that would keep their rows in memory.
func (v *Views) trim() {
	if !v.trimMu.TryLock() {
		return
	}
	defer v.trimMu.Unlock()
	retained, others := v.pinWatched()
	slices.SortFunc(others, evictionOrder)
	v.trimResults(retained, others)
	v.dropUncountedDerived()
	v.scheduleTrim()
}

// recountWatched updates which entries are exempt from the limits, unless a trim is doing that.
func (v *Views) recountWatched() {
	if v.trimMu.TryLock() {
		defer v.trimMu.Unlock()
		v.pinWatched()
		v.scheduleTrim()
	}
}

// scheduleTrim must follow pinWatched.
func (v *Views) scheduleTrim() {
	if v.pinnedCount.Load() > 0 && v.ctx.Err() == nil && !v.trimScheduled.Swap(true) {
		time.AfterFunc(watchGrace, func() { // the watchers may have left by then
			v.trimScheduled.Store(false)
			v.recountWatched()
			v.trimIfFull()
		})
	}
}

// trimResults evicts until the retained results are within their limit, and the others, which are sorted, take three quarters of the rest.
func (v *Views) trimResults(retained, others []candidate) {
	reserved := v.trimRetained(retained)
	target := reserved.plus(v.limit().minus(reserved).threeQuarters())
	for _, c := range others {
		if !v.unwatched().exceeds(target) {
			break
		}
		if c.retained || !c.entry.priority().retained { // skip an entry that became retained during this trim
			c.entry.evict()
		}
	}
}

// trimRetained evicts retained results while they exceed their own limit, and returns the usage of the remaining ones.
func (v *Views) trimRetained(retained []candidate) (total usage) {
	for _, c := range retained {
		total = total.plus(c.size)
	}
	if !total.exceeds(v.retainedLimit()) {
		return total
	}
	slices.SortFunc(retained, evictionOrder)
	for _, c := range retained {
		if total.exceeds(v.retainedLimit()) && c.entry.evict() {
			total = total.minus(c.size)
		}
	}
	return total
}

// pinWatched exempts from the cache limits the entries with waiters and, within a budget, those in their grace period. It returns
// the rest as eviction candidates, but evicts one above MaxBytes at once, so that it does not push out all others.
func (v *Views) pinWatched() (retained, others []candidate) {
	var pinned, grace usage
	others = make([]candidate, 0, max(0, v.count.Load()))
	now, graceLimit := v.clock(), usage{v.MaxEntries, v.graceBytes()}
	for _, value := range v.entries.Range {
		entry := value.(evictable)
		c := candidate{entry.priority(), entry, usage{1, entry.footprint()}}
		switch until := entry.watchedUntil(); {
		case until == forever:
			pinned = pinned.plus(c.size)
		case until > now && !grace.plus(c.size).exceeds(graceLimit):
			grace = grace.plus(c.size)
		case c.size.bytes > v.MaxBytes:
			if !entry.evict() {
				pinned = pinned.plus(c.size)
			}
		case c.retained && !c.size.exceeds(v.retainedLimit()):
			retained = append(retained, c)
		default:
			others = append(others, c)
		}
	}
	v.pinnedCount.Store(pinned.count + grace.count)
	v.pinnedBytes.Store(pinned.bytes + grace.bytes)
	return retained, others
}
