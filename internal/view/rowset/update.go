package rowset

import (
	"cmp"
	"iter"
	"math/rand/v2"
	"slices"
	"sort"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/sys/heapsize"
)

// chunkSize is the target size of a chunk in bytes. Larger chunks compress better; smaller ones make a change cheaper.
const chunkSize = 48 << 10

// A Range is the keys from From up to, but not including, To. An empty To has no upper limit.
type Range struct{ From, To string }

// Exact returns the range of one key.
func Exact(key string) Range { return Range{key, key + "\x00"} }

// Prefix returns the range of the keys that start with prefix.
func Prefix(prefix string) Range {
	to := []byte(prefix)
	for len(to) > 0 && to[len(to)-1] == 0xff {
		to = to[:len(to)-1]
	}
	if len(to) > 0 {
		to[len(to)-1]++
	}
	return Range{prefix, string(to)}
}

func (r Range) contains(key string) bool { return key >= r.From && (r.To == "" || key < r.To) }

// An Edit replaces all rows in a range. Rows are new, sorted by key and within the range.
type Edit struct {
	Range
	Rows []*Row
}

// A Change is the difference in one row. Old is nil for an insert, and New is nil for a delete.
type Change struct{ Old, New *Row }

// Key returns the key of the changed row.
func (c Change) Key() string { return cmp.Or(c.New, c.Old).Key }

// Update applies edits, which are sorted and do not overlap. A row that equals its replacement stays, with its cached
// encodings, unless its revision differs. If no row differs, Update returns s.
func (s *Set) Update(edits ...Edit) *Set { return s.UpdateFor(nil, edits...) }

// UpdateFor is Update that counts its cost in w. If w unwinds, s remains valid.
func (s *Set) UpdateFor(w *fairqueue.Work, edits ...Edit) *Set {
	var changes []Change
	for _, e := range edits {
		changes = s.appendChanges(w, changes, e)
	}
	if len(changes) == 0 {
		return s
	}
	s.snapshot.Store(nil) // new subscribers get the next version, and a history that retains s must not retain this too
	next := &Set{format: s.format, chunks: make([]*chunk, 0, len(s.chunks)+1), generation: s.generation + 1}
	open := &chunk{} // rows that are not yet in next
	for i, c := range s.chunks {
		n := len(changes)
		if i+1 < len(s.chunks) {
			n = sort.Search(n, func(j int) bool { return changes[j].Key() > c.last() })
		}
		if n == 0 && len(open.rows) == 0 {
			next.add(c)
			continue
		}
		open.merge(w, c.rows, changes[:n])
		if changes = changes[n:]; open.size >= chunkSize/4 { // a smaller one absorbs its neighbour
			next.addSplit(w, open)
			open = &chunk{}
		}
	}
	open.merge(w, nil, changes)
	next.addSplit(w, open)
	return next
}

// appendChanges reduces an edit to the rows that differ.
func (s *Set) appendChanges(w *fairqueue.Work, changes []Change, e Edit) []Change {
	changes = slices.Grow(changes, max(0, len(e.Rows)-s.total)) // at least that many rows are new
	old := s.seek(e.From)
	for _, row := range e.Rows {
		w.Count(fairqueue.RowCost / 2) // for comparing and measuring
		row.id, row.generation = rand.Uint32()|1, s.generation+1
		for old.valid() && old.key() < row.Key {
			changes = append(changes, Change{Old: old.next()})
		}
		if !old.valid() || old.key() != row.Key {
			row.measure()
			changes = append(changes, Change{New: row})
		} else if was := old.next(); !was.equal(row) {
			row.replaces = was.id
			row.measure()
			changes = append(changes, Change{was, row})
		} else if was.revision() != row.revision() {
			row.measure()
			changes = append(changes, Change{was, row})
		}
	}
	for old.in(e.Range) {
		changes = append(changes, Change{Old: old.next()})
	}
	return changes
}

// merge adds rows with changes applied.
func (c *chunk) merge(w *fairqueue.Work, rows []*Row, changes []Change) {
	c.derived = c.derived || len(rows) > 0
	for _, change := range changes {
		w.Count(fairqueue.LookupCost)
		for ; len(rows) > 0 && rows[0].Key < change.Key(); rows = rows[1:] {
			c.add(rows[0])
		}
		if change.Old != nil {
			rows = rows[1:]
		}
		if change.New != nil {
			c.add(change.New)
		}
	}
	for _, r := range rows {
		c.add(r)
	}
}

// addSplit adds a chunk, divided evenly if it has twice the target size.
func (s *Set) addSplit(w *fairqueue.Work, c *chunk) {
	c.generation = s.generation
	if c.size < 2*chunkSize {
		s.add(c)
		return
	}
	target := c.size / (c.size / chunkSize)
	piece := &chunk{derived: c.derived, generation: s.generation}
	for _, r := range c.rows {
		w.Count(fairqueue.LookupCost)
		if piece.add(r); piece.size >= target {
			s.add(piece)
			piece = &chunk{derived: c.derived, generation: s.generation}
		}
	}
	s.add(piece)
}

// Diff returns the changes from old to s in key order. Excluded rows count as absent. Shared chunks are skipped.
func (s *Set) Diff(old *Set) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		for a, b := (cursor{chunks: old.chunks}), (cursor{chunks: s.chunks}); a.valid() || b.valid(); {
			var c Change
			switch {
			case a.valid() && b.valid() && a.chunks[0] == b.chunks[0] && a.at == b.at:
				a.skipChunk()
				b.skipChunk()
			case !b.valid() || a.valid() && a.key() < b.key():
				c.Old = included(a.next())
			case !a.valid() || b.key() < a.key():
				c.New = included(b.next())
			default:
				c = Change{included(a.next()), included(b.next())}
			}
			same := c.Old == c.New || c.Old != nil && c.New != nil && c.New.replaces != c.Old.id && c.Old.equal(c.New)
			if !same && !yield(c) {
				return
			}
		}
	}
}

// SizeNotIn estimates the memory that s does not share with newer: rows, excluded ones too, chunks and encodings.
func (s *Set) SizeNotIn(newer *Set) int {
	if s == newer {
		return 0
	}
	bytes := heapsize.Shallow[Set]() + 8*cap(s.chunks) + s.snapshotSize()
	for a, b := (cursor{chunks: s.chunks}), (cursor{chunks: newer.chunks}); a.valid(); {
		switch {
		case b.valid() && a.chunks[0] == b.chunks[0] && a.at == b.at:
			a.skipChunk()
			b.skipChunk()
		case b.valid() && b.key() < a.key():
			b.next()
		default:
			if a.at == 0 {
				bytes += a.chunks[0].footprint()
			}
			r := a.next()
			if b.find(r.Key) != r {
				bytes += int(r.total)
			}
		}
	}
	return bytes
}

func included(r *Row) *Row {
	if r.Excluded != nil {
		return nil
	}
	return r
}

// Equal reports whether both sets show the same rows.
func (s *Set) Equal(other *Set) bool {
	for range s.Diff(other) {
		return false
	}
	return true
}
