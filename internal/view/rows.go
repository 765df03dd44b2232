package view

import (
	"reflect"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"lictor/internal/view/rowset"
)

// A rowList is the rows of a list result.
type rowList struct {
	length   int
	filtered bool // ACLs hid a row

	set    *rowset.Set // nil if packed is set
	packed *packedRows

	received time.Duration // by Views.clock, if a server sent the rows

	// These are set on the server that evaluated the rows.
	shared        *sharedList
	selection     rowset.Selection
	outdatedBytes atomic.Int64 // counted by countOutdated
}

// packedLimit is the size up to which an agent retains a full result in the compressed form in which it arrived. Most
// cached results are only served over HTTP and never change, and decoded rows take about ten times the memory.
const packedLimit = 256 << 10

// packedRows are decoded on demand, and stay decoded while anything uses them.
type packedRows struct {
	empty *rowset.Set
	patch rowset.Patch

	mu      sync.Mutex // guards decoded
	decoded weak.Pointer[rowset.Set]
}

// pack replaces the rows of a new list with the patch that makes them from the empty set.
func (l *rowList) pack(empty *rowset.Set, patch rowset.Patch) {
	l.set, l.packed = nil, &packedRows{empty: empty, patch: patch, decoded: weak.Make(l.set)}
}

func (l *rowList) rows() *rowset.Set {
	p := l.packed
	if p == nil {
		return l.set
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	set := p.decoded.Value()
	if set == nil {
		set, _ = p.empty.Apply(p.patch) // it applied when it arrived, or this agent encoded it
		p.decoded = weak.Make(set)
	}
	return set
}

// Packed reports whether the result is a list whose rows are cached in their compressed RPC encoding.
func (r *Result) Packed() bool { return r.list != nil && r.list.packed != nil }

// Rows returns the rows of a list query's result, and nil for other queries.
func (r *Result) Rows() *rowset.Set {
	switch {
	case r.list != nil:
		return r.list.rows()
	case r.query.list != nil: // from a server without delta support
		return r.query.list.split(r.value)
	}
	return nil
}

// Len returns the number of rows of a list query's result.
func (r *Result) Len() int {
	if r.list != nil {
		return r.list.length
	}
	return r.query.list.length(r.value)
}

// Filtered reports whether ACLs hid a part of the result.
func (r *Result) Filtered() bool {
	if r.list != nil {
		return r.list.filtered
	}
	value, ok := r.value.(interface{ FilteredByACLs() bool })
	return ok && reflect.Indirect(reflect.ValueOf(value)).IsValid() && value.FilteredByACLs()
}

// Emptied reports whether ACLs hid a part of the result, and nothing is left. Unless the query is a list, the type of its result needs
// a method Empty.
func (r *Result) Emptied() bool {
	if !r.Filtered() {
		return false
	}
	if r.query.list != nil {
		return r.Len() == 0
	}
	value, ok := r.value.(interface{ Empty() bool })
	return ok && value.Empty()
}

// fullValue returns the result as the query's Go type. For a list, the first call costs one step per row.
func (r *Result) fullValue() any {
	if r.list != nil {
		r.joined.Do(func() {
			rows := r.list.rows()
			r.value = r.query.list.join(rows, r.list.filtered)
			r.count(8 * rows.Len())
			if r.list.packed != nil { // the value retains the decoded rows
				r.count(rows.Memory().Total)
			}
		})
	}
	return r.value
}

// recount updates the cache size after the rows may have cached an encoding.
func (r *Result) recount() {
	switch l := r.list; {
	case l == nil:
	case l.shared != nil:
		l.shared.recount()
		r.countRows(l.selection.Footprint())
	case l.packed != nil:
		r.countRows(rowset.PatchSize(l.packed.patch))
	default:
		r.countRows(l.set.Footprint() + l.set.Memory().Total)
	}
}
