package revision

import (
	"slices"
	"time"

	"lictor/internal/state"
)

// Apply depends on these limits, so they must never change.
const (
	// HoldTime is how long the state before a recursive delete, a rollback or an overwrite is exempt from MaxBytes.
	HoldTime = 24 * time.Hour
	// maxHeldBytes is the hold limit of a setting whose MaxBytes is lower.
	maxHeldBytes = 256 << 20
	// heldOverhead is the memory of a held record and its index entries beyond Revision.Size and two copies of the key.
	heldOverhead = 600
)

// holdLimit limits the held revisions of a setting. Overwrites are held up to half of it, rollbacks up to all of it, and recursive
// deletes up to twice as much, so that routine writes leave room for the rare ones.
func (s *Setting) holdLimit() int64 { return max(maxHeldBytes, s.MaxBytes) }

// heldSize is what a held revision counts after StartBounds.
func (r *Revision) heldSize() int64 { return r.Size() + heldOverhead + 2*int64(len(r.Key)) }

// AwaitsUndo reports whether a setting needs StartUndo.
func AwaitsUndo(tx *state.Tx) bool {
	return slices.ContainsFunc(Settings(tx), func(s *Setting) bool { return s.usage(tx).Started == nil })
}

// StartUndo makes every setting hold revisions, evict large ones first and track what it has lost.
func StartUndo(tx *state.Tx, now int64) {
	for u := range usages.All(tx) {
		if u.Started == nil {
			changeUsage(tx, u.Prefix, func(u *usage) { u.Started, u.Horizon = &mark{tx.Index(), now}, tx.Index() })
		}
	}
}

// Pin holds the state that a key had before the current command, which must roll the key back next. current describes the key's
// entry, and is nil if it has none. Pin does nothing for a key without history, or if its setting has reached the hold limit.
func Pin(tx *state.Tx, key string, current *Revision) {
	s := SettingFor(tx, key)
	if s == nil {
		return
	}
	if w := s.writer(tx); !w.used.Bounded || w.used.HeldBytes < s.holdLimit() {
		w.open(key)
		w.pin(current)
		w.flush()
		w.save()
	}
}

// pin holds the state that the open key had before the current command.
func (w *writer) pin(current *Revision) {
	if w.used.Started == nil {
		return
	}
	if len(w.edited) == 0 && current != nil && current.Index < w.tx.Index() {
		w.put(&record{Revision: *w.storable(current), Prefix: w.Prefix})
	}
	for i, r := range slices.Backward(w.edited) {
		if r.Revision.Index < w.tx.Index() {
			w.change(i, func(r *record) {
				r.Pinned, r.Overwritten, r.Class, r.Since = true, false, held, max(r.Since, w.now())
			})
			return
		}
	}
}

// holdPrevious holds the value of the open key that next overwrites, in place of the one that the key's previous overwrite replaced.
// An import thus stays revertible however it was sent, and a busy key holds one value.
func (w *writer) holdPrevious(next *Revision) {
	for i, r := range w.edited {
		if r.Overwritten {
			w.endHold(i)
		}
	}
	newest := len(w.edited) - 1
	if next.Deleted() || w.used.HeldBytes+w.edited[newest].Revision.heldSize()+next.heldSize() > w.holdLimit()/2 {
		return
	}
	w.change(newest, func(r *record) { r.Overwritten, r.Class = true, held })
}

// HasEndedHold reports whether a revision has been held for HoldTime at now, in Unix nanoseconds.
func (s *Setting) HasEndedHold(tx *state.Tx, now int64) bool {
	r := s.oldest(tx, held)
	return r != nil && now-r.Since > int64(HoldTime)
}

// ReleaseOldest subjects the oldest held revision, which must exist, to the byte limit.
func (s *Setting) ReleaseOldest(tx *state.Tx) {
	w := s.writer(tx)
	w.release(s.oldest(tx, held))
	w.limitBytes()
	w.save()
}

// release ends the hold of a stored record. It evicts nothing.
func (w *writer) release(r *record) {
	w.open(r.Revision.Key)
	i, _ := search(w.edited, r)
	w.endHold(i)
	w.flush()
}

// endHold ends the hold of the record of the open key at a position.
func (w *writer) endHold(i int) {
	w.change(i, func(r *record) { r.Pinned, r.Overwritten, r.Class = false, false, w.classOf(&r.Revision) })
}

// WithUsage returns a copy of the setting that has its Usage.
func (s *Setting) WithUsage(tx *state.Tx) *Setting {
	u, copied := s.usage(tx), *s
	copied.Usage = &Usage{Bytes: u.Bytes - u.HeldBytes, HeldBytes: u.HeldBytes, Evicted: u.Evicted}
	if u.Evicted > 0 {
		copied.Usage.LastEviction = time.Unix(0, u.EvictedAt).UTC().Format(time.RFC3339)
	}
	return &copied
}

// UsageChanged is Changed, including the usage of the settings.
func UsageChanged(tx *state.Tx) uint64 {
	return max(Changed(tx), tx.Unwatched().Changed(usages.Name()))
}
