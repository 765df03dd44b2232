package view

import (
	"reflect"
	"strings"
	"time"

	"lictor/internal/foundation/sys/heapsize"
)

// The fixed memory of each object, with its channels, watches and map slots, in bytes. TestCacheCountsWhatItHolds compares the sums
// with the heap.
const (
	localEntrySize  = 670
	remoteEntrySize = 1100
	resultSize      = 340
	contentSize     = 390
	variantSize     = 100 // of content in a contentTable
	sharedListSize  = 740
	derivedSize     = 500
)

// outdatedCheckInterval is the time between runs of countOutdated, unless Views.supersededBytes exceeds an eighth of the cache size.
const outdatedCheckInterval = 10 * time.Second

// detached returns a copy of the key that has its own strings. Those of a request may be small parts of a long URL, all of which
// the cache would retain.
func (k key) detached() key {
	args := reflect.New(reflect.TypeOf(k.args)).Elem()
	args.Set(reflect.ValueOf(k.args))
	cloneStrings(args)
	k.reader, k.datacenter, k.args = strings.Clone(k.reader), strings.Clone(k.datacenter), args.Interface()
	return k
}

func cloneStrings(v reflect.Value) {
	switch {
	case v.Kind() == reflect.String && v.CanSet():
		v.SetString(strings.Clone(v.String()))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			cloneStrings(v.Field(i))
		}
	}
}

// size returns the bytes that the key refers to. Clients control the length of its strings.
func (k key) size() int64 { return int64(len(k.reader) + len(k.datacenter) + heapsize.Of(k.args)) }

// countContent adds a new result to the cache size. Its rows count in recount, and its encodings when they are made.
func (r *Result) countContent() {
	if r.own.size.Load() == released {
		return
	}
	r.own.count(resultSize + r.historySize() + r.watch.Size())
	if r.counted.Swap(true) {
		return
	}
	bytes := contentSize
	if r.remote != nil && r.remote.shared {
		bytes += variantSize
	}
	if r.list == nil {
		bytes += heapsize.Of(r.value)
	}
	r.count(bytes)
}

// countOutdated counts the rows that outdated local lists may hold alone. A current list shares them with the state, and one with
// waiters is about to be replaced. It runs after evaluations, because only those make the cache grow.
func (v *Views) countOutdated() {
	last, now := v.lastOutdatedCheck.Load(), int64(v.clock())
	due := now-last >= int64(outdatedCheckInterval) || v.supersededBytes.Load() > v.bytes.Load()/8
	if !due || !v.lastOutdatedCheck.CompareAndSwap(last, now) {
		return
	}
	v.supersededBytes.Store(0)
	for _, value := range v.entries.Range {
		e, ok := value.(*localEntry)
		if !ok || e.shared == nil || e.watchedUntil() == forever {
			continue
		}
		s := e.shared
		if watch := s.watch.Load(); watch != nil {
			if outdated := watch.Fired(); s.outdated.Swap(outdated) != outdated {
				s.recount()
			}
		}
		// Another token or filter may have updated the shared list, which counts only its own version.
		if r := e.current.Load(); r != nil {
			bytes := r.list.selection.Retained(s.rows.Load())
			r.count(bytes - int(r.list.outdatedBytes.Swap(int64(bytes))))
		}
	}
}
