package rowset

import "slices"

// A Selection is the part of a set that a fixed predicate allows, such as the rows that one token may read. It shares its
// rows, and every fully allowed chunk, with that set. The zero value precedes the first version.
type Selection struct {
	Rows  *Set
	from  *Set
	parts []*chunk // the allowed rows of each chunk of from
}

// Next selects from a newer version of the set. It calls allow only for the new or denied rows of new chunks.
func (s Selection) Next(from *Set, allow func(Value) bool) Selection {
	if from == s.from {
		return s
	}
	if s.Partial() {
		s.Rows.snapshot.Store(nil) // see Update
	}
	parts := make([]*chunk, len(from.chunks))
	at := 0
	for i, c := range from.chunks {
		for at < len(s.parts) && s.from.chunks[at] != c && s.from.chunks[at].first() <= c.first() {
			at++
		}
		if at < len(s.parts) && s.from.chunks[at] == c {
			parts[i] = s.parts[at]
			at++
		} else {
			parts[i] = s.subset(c, allow)
		}
	}
	if slices.Equal(parts, from.chunks) {
		return Selection{from, from, from.chunks}
	}
	rows := Empty(from.format)
	for _, c := range parts {
		rows.add(c)
	}
	return Selection{rows, from, parts}
}

// From returns the set that the rows were selected from. The selection retains it.
func (s Selection) From() *Set { return s.from }

// Partial reports whether the predicate rejected any row.
func (s Selection) Partial() bool { return s.Rows != s.from }

// Footprint estimates the bytes that the selection does not share with its set.
func (s Selection) Footprint() (bytes int) {
	if !s.Partial() {
		return 0
	}
	for i, c := range s.parts {
		if c != s.from.chunks[i] {
			bytes += c.footprint()
		}
	}
	return bytes + s.Rows.snapshotSize()
}

// subset returns the allowed rows of c, and c itself if that is all of them.
func (s Selection) subset(c *chunk, allow func(Value) bool) *chunk {
	var known cursor
	if s.Rows != nil {
		known = s.Rows.seek(c.first())
	}
	allowed := func(r *Row) bool { return known.pass(r) || allow(r.Value) }
	denied := slices.IndexFunc(c.rows, func(r *Row) bool { return !allowed(r) })
	if denied < 0 {
		return c
	}
	part := &chunk{derived: true}
	for i, r := range c.rows {
		if i < denied || i > denied && allowed(r) {
			part.add(r)
		}
	}
	return part
}

// pass moves the cursor past the key of r, and reports whether it met that very row.
func (c *cursor) pass(r *Row) bool {
	for c.valid() && c.key() <= r.Key {
		if c.next() == r {
			return true
		}
	}
	return false
}
