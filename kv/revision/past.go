package revision

import (
	"math"
	"slices"
	"time"

	"lictor/internal/state"
)

// A Past is the stored history of one key.
type Past struct{ records []*record }

// PastOf returns the history of a key, which is empty if it has no revisions.
func PastOf(tx *state.Tx, key string) Past { return Past{recordsOf(tx, key)} }

// At returns the revision that was current at an index, or nil if it is not stored.
func (p Past) At(index uint64) *Revision {
	for _, r := range slices.Backward(p.records) {
		if r.Revision.Index > index {
			continue
		}
		if r.Replaced != 0 && r.Replaced <= index {
			return nil
		}
		return &r.Revision
	}
	return nil
}

// CreatedAfter reports whether the entry of the oldest stored revision was created after an index.
func (p Past) CreatedAfter(index uint64) bool {
	if len(p.records) == 0 {
		return false
	}
	oldest := p.records[0]
	if oldest.Created {
		return oldest.Revision.Index > index
	}
	return !oldest.Recreated && oldest.Revision.CreateIndex > index
}

// AbsentAt reports whether a later deletion has recorded that the key did not exist at an index.
func (p Past) AbsentAt(index uint64) bool {
	return slices.ContainsFunc(p.records, func(r *record) bool {
		return r.Revision.Deleted() && r.Revision.AbsentSince <= index && index < r.Revision.CreateIndex
	})
}

// HasDeletion reports whether a stored revision deleted the key, even if its log entry wrote the key again.
func (p Past) HasDeletion() bool {
	return slices.ContainsFunc(p.records, func(r *record) bool { return r.Recreated || r.Revision.Deleted() })
}

// LockedAfter reports whether a session held the key in a revision after an index.
func (p Past) LockedAfter(index uint64) bool {
	return slices.ContainsFunc(p.records, func(r *record) bool { return r.Revision.Index > index && r.Revision.Locked })
}

// Expired reports whether the revision at an index was ended by the key's TTL.
func (p Past) Expired(index uint64) bool {
	next := slices.IndexFunc(p.records, func(r *record) bool { return r.Revision.Index > index })
	return next >= 0 && p.records[next].Revision.Op == OpExpire
}

// Horizon returns an index after which every deletion of a key under the setting still has its revision.
func (s *Setting) Horizon(tx *state.Tx) uint64 {
	if u := s.usage(tx); u.Started != nil {
		return u.Horizon
	}
	return math.MaxUint64
}

// FirstKeyFrom returns the lowest key with revisions that is at least from.
func FirstKeyFrom(tx *state.Tx, from string) (key string, found bool) {
	for r := range records.From(tx, escape(from)) {
		return r.Revision.Key, true
	}
	return "", false
}

// mark returns the index and time of the revision, or nil if it has no time.
func (r *Revision) mark() *mark {
	t, err := time.Parse(time.RFC3339Nano, r.Time)
	if err != nil {
		return nil
	}
	return &mark{r.Index, t.UnixNano()}
}

// IndexesAt returns a range that holds the last log index at a time, in Unix nanoseconds. No stored revision lies in the range
// after its start, unless the leader's clock has gone back. A revision that is dated after now has a wrong time, and does not
// narrow the range.
func IndexesAt(tx *state.Tx, at, now int64) (low, high uint64) {
	high = tx.Applied()
	narrow := func(m *mark) {
		switch {
		case m == nil || m.Time > now:
		case m.Time <= at:
			low = max(low, m.Index)
		default:
			high = min(high, m.Index-1)
		}
	}
	for r := range records.All(tx) {
		narrow(r.Revision.mark())
	}
	for u := range usages.All(tx) {
		narrow(u.Started)
		narrow(u.Removed)
	}
	return min(low, high), max(low, high)
}
