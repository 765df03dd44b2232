package view

import (
	"slices"
	"time"
	"weak"

	"lictor/internal/view/rowset"
)

// derivedIdleTime is how long a Derived stays without use. It also limits how long one holds rows that its query has replaced.
const derivedIdleTime = time.Minute

// A Derived is a cache entry for a value that a reader builds from the rows of a list and can build again, such as an index. It does
// not count towards the limits for results, so it never displaces one.
type Derived struct {
	Value any // never replaced; its users synchronize access to it

	slot
	bytes int64       // guarded by mu; its part of Views.derivedBytes
	idle  *time.Timer // guarded by mu; nil before the first Resize

	rowsOwner weak.Pointer[Result] // guarded by mu; the result that counts the rows, or zero if bytes includes them
}

// Derived returns the entry with a comparable ID from r's cache, or adds one with the value from create. The entry outlasts r.
// The caller must call Resize after each use.
func (r *Result) Derived(id any, create func() any) *Derived {
	v, k := r.views, key{args: id}
	found, ok := v.derived.Load(k)
	if !ok {
		found, _ = v.derived.LoadOrStore(k, &Derived{Value: create(), slot: slot{views: v, key: k, keySize: derivedSize + k.size()}})
	}
	return found.(*Derived)
}

// Resize records that the value takes bytes and refers to rows, which are those of r. It evicts the entry if the cache has no room
// for that, and reports whether the entry is still cached.
func (d *Derived) Resize(bytes int, r *Result, rows *rowset.Set) bool {
	counted := r.list != nil && r.list.set == rows && r.own.size.Load() != released
	if !counted {
		bytes += rows.Memory().Total + rows.Footprint()
	}
	d.markUsed()
	d.mu.Lock()
	defer d.mu.Unlock()
	growth := d.keySize + int64(bytes) - d.bytes
	if d.evicted || (growth > 0 && !d.views.admitDerived(growth)) {
		d.drop()
		return false
	}
	d.bytes += growth
	d.views.derivedBytes.Add(growth)
	if !counted {
		d.rowsOwner = weak.Pointer[Result]{}
	} else if d.rowsOwner.Value() != r {
		d.rowsOwner = weak.Make(r)
	}
	if d.idle == nil {
		entry := weak.Make(d) // the runtime may retain a stopped timer until it is due
		d.idle = time.AfterFunc(derivedIdleTime, func() {
			if d := entry.Value(); d != nil {
				d.evict()
			}
		})
	}
	d.idle.Reset(derivedIdleTime)
	return true
}

// derivedSpace returns by how many bytes derived values may grow. They have the cache's free space, and a quarter of its size on top.
func (v *Views) derivedSpace() int64 {
	free := min(max(v.MaxBytes-v.unwatched().bytes, 0), v.MaxBytes)
	return free + v.MaxBytes/4 - v.derivedBytes.Load()
}

// admitDerived reports whether derived values may grow by this many bytes.
func (v *Views) admitDerived(bytes int64) bool {
	last, now := v.lastDerivedRecount.Load(), int64(v.clock())
	if bytes > v.derivedSpace() && now-last >= int64(time.Second) && v.lastDerivedRecount.CompareAndSwap(last, now) {
		v.recountWatched() // results that have gained a watcher since the last trim take no space
	}
	return bytes <= v.derivedSpace()
}

// trimDerived evicts the least recently used derived values while results have taken their space.
func (v *Views) trimDerived() {
	if v.derivedSpace() >= 0 {
		return
	}
	var all []candidate
	for _, value := range v.derived.Range {
		d := value.(*Derived)
		all = append(all, candidate{priority: d.priority(), entry: d})
	}
	slices.SortFunc(all, evictionOrder)
	for _, c := range all {
		if v.derivedSpace() < 0 {
			c.entry.evict()
		}
	}
}

// dropUncountedDerived evicts the derived values that hold rows which their result no longer counts.
func (v *Views) dropUncountedDerived() {
	for _, value := range v.derived.Range {
		if d := value.(*Derived); d.mu.TryLock() {
			if r := d.rowsOwner.Value(); d.rowsOwner != (weak.Pointer[Result]{}) && (r == nil || r.own.size.Load() == released) {
				d.drop()
			}
			d.mu.Unlock()
		}
	}
}

// drop is evict for a caller that holds d.mu.
func (d *Derived) drop() bool {
	if d.idle != nil {
		d.idle.Stop()
	}
	d.views.derivedBytes.Add(-d.bytes)
	d.bytes, d.evicted = 0, true
	return d.views.derived.CompareAndDelete(d.key, d)
}

func (d *Derived) evict() bool {
	if !d.mu.TryLock() {
		return false
	}
	defer d.mu.Unlock()
	return d.drop()
}
