package revision

import (
	"iter"
	"math"
	"strings"

	"lictor/internal/state"
)

// A TreeHold records one recursive delete, and holds its keys. Under each setting, it holds all of them or none.
type TreeHold struct {
	writers writers
	hasRoom map[string]bool // by the prefix of the setting, as of the first key
}

// Record is Setting.Record for a key that the recursive delete removes. It first holds the state of the key.
func (h *TreeHold) Record(tx *state.Tx, s *Setting, before *Revision, after Revision) {
	if h.writers == nil {
		h.writers, h.hasRoom = writers{}, map[string]bool{}
	}
	if h.writers[s.Prefix] == nil {
		h.hasRoom[s.Prefix] = s.hasRoomForTree(tx)
	}
	w := h.writers.of(tx, s.Prefix)
	w.open(after.Key)
	if h.hasRoom[s.Prefix] {
		w.pin(before)
	}
	w.record(before, after)
}

func (s *Setting) hasRoomForTree(tx *state.Tx) bool {
	u := s.usage(tx)
	return !u.Bounded || u.HeldBytes/2 < s.holdLimit()
}

// CountReleased estimates how many held revisions under a prefix a recursive delete would release, to make room for its own. deleted
// yields the current state of its keys.
func CountReleased(tx *state.Tx, prefix string, deleted iter.Seq[*Revision]) (n int) {
	added := map[*Setting]int64{}
	for value := range deleted {
		if s := SettingFor(tx, value.Key); s != nil {
			deletion := Revision{Key: value.Key}
			added[s] += value.heldSize() + deletion.heldSize()
		}
	}
	for s, size := range added {
		if !s.hasRoomForTree(tx) || s.usage(tx).HeldBytes+size <= s.holdLimit() {
			continue
		}
		size += s.heldBytesUnder(tx, prefix)
		if size <= s.holdLimit() {
			continue
		}
		for range s.excessHolds(tx, prefix, size, math.MaxInt64) {
			n++
		}
	}
	return n
}

// Finish must follow the last key. It enforces the hold limit, but ends holds only under the prefix scope, which includes the deleted one.
func (h *TreeHold) Finish(tx *state.Tx, scope string) {
	h.writers.save()
	for _, s := range Settings(tx) {
		if !s.usage(tx).Bounded {
			s.limitAllHeld(tx)
		} else if h.hasRoom[s.Prefix] {
			s.limitHeldUnder(tx, scope)
		}
	}
}

// limitHeldUnder releases earlier commands under a prefix, if the prefix alone exceeds the hold limit.
func (s *Setting) limitHeldUnder(tx *state.Tx, prefix string) {
	limit := s.holdLimit()
	if s.usage(tx).HeldBytes <= limit {
		return
	}
	size := s.heldBytesUnder(tx, prefix)
	if size <= limit {
		return
	}
	w := s.writer(tx)
	for r := range s.excessHolds(tx, prefix, size, w.now()) {
		w.release(r)
	}
	w.limitBytes()
	w.save()
}

func (s *Setting) heldBytesUnder(tx *state.Tx, prefix string) (size int64) {
	for r := range records.Prefix(tx, "id", escape(prefix)) {
		if r.Class == held && r.Prefix == s.Prefix {
			size += r.Revision.heldSize()
		}
	}
	return size
}

// excessHolds yields the records to release under a prefix that holds size bytes: those of whole commands before now, oldest first.
// They free an eighth of the limit, so that the next delete does not have to scan the records again.
func (s *Setting) excessHolds(tx *state.Tx, prefix string, size, now int64) iter.Seq[*record] {
	return func(yield func(*record) bool) {
		limit, remaining := s.holdLimit(), size
		var releasing int64 // the time of the command whose revisions are being released
		for r := range records.Prefix(tx, "age", classKey(s.Prefix, held)) {
			enough := remaining <= limit-limit/8 && r.Since != releasing
			if enough || r.Since >= now {
				return
			}
			if !strings.HasPrefix(r.Revision.Key, prefix) {
				continue
			}
			releasing = r.Since
			remaining -= r.Revision.heldSize()
			if !yield(r) {
				return
			}
		}
	}
}

// limitAllHeld is the rule before StartBounds: it releases earlier commands, oldest first, wherever the current one deleted.
func (s *Setting) limitAllHeld(tx *state.Tx) {
	var releasing int64 // the time of the command whose revisions are being released
	now := s.writer(tx).now()
	for r := s.oldest(tx, held); r != nil && r.Since < now; r = s.oldest(tx, held) {
		if r.Since != releasing && s.usage(tx).HeldBytes <= s.holdLimit() {
			return
		}
		releasing = r.Since
		s.ReleaseOldest(tx)
	}
}
