package rowset

import (
	"errors"
	"slices"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/sys/heapsize"
)

// A Filter is a compiled filter expression.
type Filter struct {
	// Keep reports whether a row matches, and counts its cost in w.
	Keep func(w *fairqueue.Work, row Value) (bool, error)
	// Size is the filter's memory in bytes.
	Size int
}

// A Selection is the rows of a set that one token may read and that match one filter. It shares fully selected chunks with that
// set, and retains no row that it rejected. The zero value, or one with only Filter, precedes the first version.
type Selection struct {
	Rows   *Set
	Filter *Filter // nil matches all rows; the same in all versions

	generation uint64   // of the set
	partial    bool     // Rows is not the set itself
	hiddenIn   []string // the first key of each chunk of the set that has an unreadable row
}

// Next selects from a version of the set that Update derived from the previous one. The filter sees only new, readable rows, and
// its first error is returned. allow sees new rows and, if some were unreadable, the rejected rows of changed chunks.
func (s Selection) Next(w *fairqueue.Work, from *Set, allow func(Value) bool) (Selection, error) {
	if s.current(from) {
		return s, nil
	}
	next := Selection{Rows: from, Filter: s.Filter, generation: from.generation}
	parts := make([]*chunk, 0, len(from.chunks))
	var previous []*chunk
	if s.Rows != nil {
		previous = s.Rows.chunks
	}
	hiddenIn := s.hiddenIn
	for _, c := range from.chunks {
		w.Count(fairqueue.LookupCost)
		for len(previous) > 0 && previous[0].last() < c.first() {
			previous = previous[1:]
		}
		for len(hiddenIn) > 0 && hiddenIn[0] < c.first() {
			hiddenIn = hiddenIn[1:]
		}
		var part *chunk
		hidden := len(hiddenIn) > 0 && hiddenIn[0] == c.first()
		if c.generation > s.generation {
			var err error
			if part, hidden, err = s.subset(w, c, previous, allow); err != nil {
				return s, err
			}
		} else if len(previous) > 0 && previous[0].first() <= c.last() {
			part = previous[0]
		}
		if part != nil {
			parts = append(parts, part)
		}
		if hidden {
			next.hiddenIn = append(next.hiddenIn, c.first())
		}
	}
	if next.partial = !slices.Equal(parts, from.chunks); next.partial {
		next.Rows = s.setOf(from.format, parts)
	}
	if s.partial && next.Rows != s.Rows {
		s.Rows.snapshot.Store(nil) // see UpdateFor
	}
	return next, nil
}

// setOf returns a set of the chunks. It reuses s.Rows, with its encodings, if only rejected rows have changed.
func (s Selection) setOf(format *Format, parts []*chunk) *Set {
	if s.partial && slices.Equal(parts, s.Rows.chunks) {
		return s.Rows
	}
	rows := Empty(format)
	for _, c := range parts {
		rows.add(c)
	}
	return rows
}

// current reports whether the selection was made from this version of its set.
func (s Selection) current(from *Set) bool { return s.Rows != nil && s.generation == from.generation }

// Hidden reports whether any row of the set is unreadable, whether or not it would match the filter.
func (s Selection) Hidden() bool { return len(s.hiddenIn) > 0 }

// Footprint estimates the bytes that the selection does not share with its set.
func (s Selection) Footprint() (bytes int) {
	perRow := 0
	if s.Filter != nil {
		bytes, perRow = s.Filter.Size, heapsize.Shallow[Row]()+jsonSliceSize
	}
	if !s.partial {
		return bytes
	}
	for _, c := range s.Rows.chunks {
		if c.isSubset() {
			bytes += c.footprint() + perRow*len(c.rows)
		}
	}
	return bytes + heapsize.Shallow[Set]() + 8*cap(s.Rows.chunks) + 16*cap(s.hiddenIn) + s.Rows.snapshotSize()
}

// Retained estimates the bytes beyond Footprint that the selection holds and the latest version of its set may not.
func (s Selection) Retained(latest *Set) (bytes int) {
	if s.current(latest) {
		return 0
	}
	shared := latest.chunks
	for _, c := range s.Rows.chunks {
		if c.isSubset() {
			bytes += c.memory.Total
			continue
		}
		for len(shared) > 0 && shared[0] != c && shared[0].first() < c.first() {
			shared = shared[1:]
		}
		if len(shared) > 0 && shared[0] == c {
			shared = shared[1:]
		} else {
			bytes += c.memory.Total + c.footprint()
		}
	}
	return bytes
}

func (c *chunk) isSubset() bool { return c.generation == 0 }

// subset returns the selected rows of a new chunk: nil for none, and c for all. previous is the chunks of s.Rows from c's keys on.
func (s Selection) subset(w *fairqueue.Work, c *chunk, previous []*chunk, allow func(Value) bool) (part *chunk, hidden bool, err error) {
	rows := make([]*Row, 0, 256) // on the stack
	known := cursor{chunks: previous}
	for _, r := range c.rows {
		w.Count(fairqueue.LookupCost)
		switch {
		case r.generation <= s.generation:
			if selected := known.find(r.Key); selected != nil {
				rows = append(rows, selected)
			} else if !hidden && s.Hidden() {
				hidden = !allow(r.Value)
			}
		case !allow(r.Value):
			hidden = true
		default:
			if keep, err := s.keep(w, r); err != nil {
				return nil, false, err
			} else if keep {
				rows = append(rows, r)
			}
		}
	}
	switch {
	case len(rows) == 0:
		return nil, hidden, nil
	case len(rows) == len(c.rows):
		return c, hidden, nil
	case len(previous) > 0 && previous[0].isSubset() && slices.Equal(rows, previous[0].rows):
		return previous[0], hidden, nil
	}
	return s.chunkOf(rows), hidden, nil
}

// keep applies the filter to a readable row.
func (s Selection) keep(w *fairqueue.Work, r *Row) (bool, error) {
	switch {
	case s.Filter == nil:
		return true, nil // also an excluded row, so that its chunk is shared
	case r.Excluded == nil:
		return s.Filter.Keep(w, r.Value)
	case errors.Is(r.Excluded, ErrNoMatch):
		return false, nil
	}
	return false, r.Excluded
}

// chunkOf returns a new chunk of selected rows. With a filter, it has its own Row for each shared value: a Row points into the JSON
// of its chunk, so shared ones would retain the JSON of any number of evicted filters.
func (s Selection) chunkOf(rows []*Row) *chunk {
	part := &chunk{rows: make([]*Row, 0, len(rows)), derived: s.Filter == nil || s.Rows != nil}
	for _, r := range rows {
		if s.Filter != nil && r.generation != 0 {
			r = &Row{Key: r.Key, Value: r.Value, id: r.id, replaces: r.replaces, total: r.total, private: r.private}
		}
		part.add(r)
	}
	return part
}

// find moves the cursor past a key, and returns its row or nil.
func (c *cursor) find(key string) *Row {
	for c.valid() && c.key() <= key {
		if r := c.next(); r.Key == key {
			return r
		}
	}
	return nil
}
