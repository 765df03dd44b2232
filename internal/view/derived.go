package view

import (
	"slices"
	"time"
	"weak"

	"lictor/internal/view/rowset"
)

// derivedIdleTime is how long a Derived stays without use. It also limits how long one holds rows that its query has replaced.
const derivedIdleTime = time.Minute

// A Derived is a cache entry for a value that a reader builds from the rows of a list and can build again, such as an index. It is
// evicted before any result.
type Derived struct {
	Value any // never replaced; its users synchronize access to it

	slot
	memory meter
	idle   *time.Timer // guarded by mu; nil before the first Resize
}

// Derived returns the entry with a comparable ID from r's cache, or adds one with the value from create. The entry outlasts r.
// The caller must call Resize after each use.
func (r *Result) Derived(id any, create func() any) *Derived {
	v, k := r.views, key{args: id}
	if found, ok := v.entries.Load(k); ok {
		return found.(*Derived)
	}
	d := &Derived{Value: create(), slot: slot{views: v, key: k, keySize: derivedSize + k.size()}, memory: meter{views: v}}
	return v.add(k, d, d.keySize).(*Derived)
}

// Resize records that the value takes bytes and refers to rows, which are those of r. It evicts the entry if the cache has no room
// for that, and reports whether the entry is still cached.
func (d *Derived) Resize(bytes int, r *Result, rows *rowset.Set) bool {
	if r.list == nil || r.list.set != rows || r.own.size.Load() == released { // r does not count them
		bytes += rows.Memory().Total + rows.Footprint()
	}
	d.markUsed()
	d.mu.Lock()
	defer d.mu.Unlock()
	growth := int64(bytes) - d.memory.bytes()
	if d.evicted || (growth > 0 && !d.views.makeRoom(growth)) {
		d.drop()
		return false
	}
	d.memory.count(int(growth))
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

// makeRoom reports whether derived values may grow by this many bytes. They take only free space, or the quarter of the cache that
// the next trim would free anyway. Otherwise a cache that is almost full of idle results would never hold one again.
func (v *Views) makeRoom(bytes int64) bool {
	fits := func() bool { return v.unwatched().bytes+bytes <= v.MaxBytes }
	if fits() || !v.trimMu.TryLock() {
		return fits()
	}
	defer v.trimMu.Unlock()
	if v.clock() < v.nextDerivedTrim {
		return false
	}
	v.nextDerivedTrim = v.clock() + time.Second
	retained, others := v.pinWatched()
	total := bytes
	for _, c := range others {
		if _, ok := c.entry.(*Derived); ok {
			total += c.size.bytes
		}
	}
	if total <= v.MaxBytes/4 {
		slices.SortFunc(others, evictionOrder)
		v.trimResults(retained, others)
	}
	v.scheduleTrim()
	return fits()
}

// drop is evict for a caller that holds d.mu.
func (d *Derived) drop() bool {
	if d.idle != nil {
		d.idle.Stop()
	}
	d.memory.release()
	return d.remove(nil)
}

func (d *Derived) evict() bool {
	if !d.mu.TryLock() {
		return false
	}
	defer d.mu.Unlock()
	return d.drop()
}

func (d *Derived) footprint() int64 { return d.keySize + d.memory.bytes() }
