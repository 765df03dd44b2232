package view

import (
	"math"
	"reflect"
	"sync/atomic"
	"time"
)

// A key tells what a result is of.
type key struct {
	query      string
	az         string // who reads: what it may see where that is known, else its token
	datacenter string // "" is our own
	args       any
}

// size is the bytes of the texts in a key: clients choose them.
func (k key) size() int64 { return sizeOf(reflect.ValueOf(k.args)) }

func sizeOf(args reflect.Value) int64 {
	switch args.Kind() {
	case reflect.String:
		return int64(args.Len())
	case reflect.Struct:
		var n int64
		for i := range args.NumField() {
			n += sizeOf(args.Field(i))
		}
		return n
	}
	return 0
}

// A cached is an entry or a mirror.
type cached interface {
	unused() bool     // reports whether it has not been read since the last call
	forget() bool     // evicts it unless it is in use, and reports whether it did
	footprint() int64 // its share of the cache size
	watchedUntil() time.Duration
}

// watchGrace is how long a result counts as watched after a blocking query returns. The caller usually comes back at once,
// and evicting a large result in between would make each change cost a full evaluation.
const watchGrace = time.Minute

// graceFactor limits the results in their grace period to a multiple of MaxBytes.
const graceFactor = 8

const forever = time.Duration(math.MaxInt64)

// An interest records whether blocking queries or streams use a result.
type interest struct{ until atomic.Int64 }

// watchedUntil is forever while there are waiters, and then the end of the grace period by Views.clock.
func (i *interest) watchedUntil() time.Duration { return time.Duration(i.until.Load()) }

func (i *interest) setWaiters(v *Views, waiters int) {
	if waiters > 0 {
		i.until.Store(int64(forever))
	} else {
		i.until.Store(int64(v.clock() + watchGrace))
	}
}

// A meter counts the bytes of one object in the cache size.
type meter struct {
	views    *Views
	size     atomic.Int64 // or released
	rowBytes atomic.Int64 // the part of size that countRows set
}

// count adds n bytes, and trims the cache if it is full.
func (m *meter) count(n int) {
	for {
		have := m.size.Load()
		if n == 0 || have == released {
			return
		}
		if m.size.CompareAndSwap(have, have+int64(n)) {
			break
		}
	}
	m.views.bytes.Add(int64(n))
	m.views.trimIfFull()
}

// countRows replaces the bytes counted for rows.
func (m *meter) countRows(n int) { m.count(n - int(m.rowBytes.Swap(int64(n)))) }

const released = math.MinInt64

// release removes the object from the cache size for good.
func (m *meter) release() {
	if n := m.size.Swap(released); n != released {
		m.views.bytes.Add(-n)
	}
}

func (m *meter) bytes() int64 { return max(0, m.size.Load()) }

// add caches an item, unless another one has the key already, and returns the cached one.
func (v *Views) add(k key, item cached, size int64) cached {
	if existing, loaded := v.entries.LoadOrStore(k, item); loaded {
		return existing.(cached)
	}
	v.count.Add(1)
	v.bytes.Add(size)
	v.trimIfFull()
	return item
}

// drop reverses add.
func (v *Views) drop(k key, size int64) {
	v.entries.Delete(k)
	v.count.Add(-1)
	v.bytes.Add(-size)
}

// exceeds reports whether the results that nobody watches take more than a percentage of a limit.
func (v *Views) exceeds(percent int64) bool {
	return (v.count.Load()-v.pinnedCount.Load())*100 > v.MaxEntries*percent || (v.bytes.Load()-v.pinnedBytes.Load())*100 > v.MaxBytes*percent
}

func (v *Views) trimIfFull() {
	if v.exceeds(100) {
		v.trim()
	}
}

// trim evicts unwatched results until they take three quarters of the limits, first those not read since the last trim.
func (v *Views) trim() {
	if !v.trimmed.TryLock() {
		return
	}
	defer v.trimmed.Unlock()
	candidates := v.pinWatched()
	for range 2 { // the first round may only find that all were used
		for _, item := range candidates {
			if v.exceeds(75) && item.unused() {
				item.forget()
			}
		}
		if !v.exceeds(100) {
			break
		}
	}
	if v.pinnedCount.Load() > 0 && v.ctx.Err() == nil && !v.sweeping.Swap(true) {
		time.AfterFunc(watchGrace, func() { // the watchers may have left by then
			v.sweeping.Store(false)
			v.trim()
		})
	}
}

// pinWatched exempts the watched results from the limits and returns the others. It evicts a result that exceeds MaxBytes
// by itself at once, so that it does not push out all others.
func (v *Views) pinWatched() (candidates []cached) {
	var count, bytes, graceCount, graceBytes int64
	now := v.clock()
	for _, value := range v.entries.Range {
		item := value.(cached)
		switch size, until := item.footprint(), item.watchedUntil(); {
		case until > now && until != forever && graceCount < v.MaxEntries && graceBytes+size <= graceFactor*v.MaxBytes:
			graceCount, graceBytes = graceCount+1, graceBytes+size
		case until == forever || size > v.MaxBytes && !item.forget():
			count, bytes = count+1, bytes+size
		default:
			candidates = append(candidates, item)
		}
	}
	v.pinnedCount.Store(count + graceCount)
	v.pinnedBytes.Store(bytes + graceBytes)
	return candidates
}
