package revision

import (
	"iter"
	"math"
	"strings"

	"lictor/internal/state"
)

// A TreeHold holds the keys of one recursive delete. Under each setting, it holds all of them or none.
type TreeHold struct {
	hasRoom map[string]bool // by the prefix of the setting, as of the first key
}

// Pin holds the state of a key that the current command deletes next. s is the key's setting.
func (h *TreeHold) Pin(tx *state.Tx, s *Setting, current *Revision) {
	if h.hasRoom == nil {
		h.hasRoom = map[string]bool{}
	}
	if _, decided := h.hasRoom[s.Prefix]; !decided {
		h.hasRoom[s.Prefix] = s.hasRoomForTree(tx)
	}
	if h.hasRoom[s.Prefix] {
		s.pin(tx, current.Key, current)
	}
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

// Finish enforces the hold limit after the last key. It ends holds only under the prefix scope, which includes the deleted one.
func (h *TreeHold) Finish(tx *state.Tx, scope string) {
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
	for r := range s.excessHolds(tx, prefix, size, s.now(tx)) {
		s.release(tx, r)
	}
	s.limitBytes(tx)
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
	for r := s.oldest(tx, held); r != nil && r.Since < s.now(tx); r = s.oldest(tx, held) {
		if r.Since != releasing && s.usage(tx).HeldBytes <= s.holdLimit() {
			return
		}
		releasing = r.Since
		s.ReleaseOldest(tx)
	}
}
