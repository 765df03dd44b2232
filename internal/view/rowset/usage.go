package rowset

// A Usage estimates the memory of a group of sets, counting shared chunks once. The zero value is an empty group. It is
// not safe for concurrent use.
type Usage struct {
	sets   map[*Set]int // reference counts
	chunks map[*chunk]int
	bytes  int
}

// Bytes returns the estimate.
func (u *Usage) Bytes() int { return u.bytes }

// Add adds a reference to a set.
func (u *Usage) Add(s *Set) {
	if u.sets == nil {
		u.sets, u.chunks = map[*Set]int{}, map[*chunk]int{}
	}
	u.count(s, 1)
}

// Remove reverses one Add.
func (u *Usage) Remove(s *Set) { u.count(s, -1) }

func (u *Usage) count(s *Set, delta int) {
	if !reference(u.sets, s, delta) {
		return
	}
	const overhead = 128 // of a set or a row
	u.bytes += delta * (overhead + 8*len(s.chunks))
	for _, c := range s.chunks {
		if reference(u.chunks, c, delta) {
			u.bytes += delta * (2*c.size + overhead*len(c.rows)) // the values and their JSON
		}
	}
}

// reference changes a reference count by 1 or -1, and reports whether that was the first or the last reference.
func reference[K comparable](counts map[K]int, key K, delta int) bool {
	before := counts[key]
	if before+delta == 0 {
		delete(counts, key)
		return true
	}
	counts[key] = before + delta
	return before == 0
}
