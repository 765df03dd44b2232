package rowset

// A Revised is a Value that summarizes several rows of the state, which can change while its content stays the same. Update stores
// a new revision, but Diff, Equal and patches see only the content.
type Revised interface {
	// Revision changes with the summarized rows. It is not encoded.
	Revision() uint64
	// SameContent compares all but the revision. other has the same type.
	SameContent(other Value) bool
}

func (r *Row) revision() uint64 {
	if value, ok := r.Value.(Revised); ok {
		return value.Revision()
	}
	return 0
}

// Revision returns the sum of the revisions of the rows that are not excluded.
func (s *Set) Revision() (sum uint64) {
	for _, c := range s.chunks {
		sum += c.revision
	}
	return sum
}
