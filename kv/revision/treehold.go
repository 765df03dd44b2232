package revision

import (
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
		u := s.usage(tx)
		h.hasRoom[s.Prefix] = !u.Bounded || u.HeldBytes/2 < s.holdLimit()
	}
	if h.hasRoom[s.Prefix] {
		s.pin(tx, current.Key, current)
	}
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

// limitHeldUnder releases earlier commands under a prefix, oldest first, if the prefix alone exceeds the hold limit. It frees an
// eighth of the limit, so that the next delete does not have to scan the records again.
func (s *Setting) limitHeldUnder(tx *state.Tx, prefix string) {
	limit := s.holdLimit()
	if s.usage(tx).HeldBytes <= limit {
		return
	}
	var size int64
	for r := range records.Prefix(tx, "id", escape(prefix)) {
		if r.Class == held && r.Prefix == s.Prefix {
			size += r.Revision.heldSize()
		}
	}
	if size <= limit {
		return
	}
	var releasing int64 // the time of the command whose revisions are being released
	for r := range records.Prefix(tx, "age", classKey(s.Prefix, held)) {
		enough := size <= limit-limit/8 && r.Since != releasing
		if enough || r.Since >= s.now(tx) {
			break
		}
		if strings.HasPrefix(r.Revision.Key, prefix) {
			releasing = r.Since
			size -= r.Revision.heldSize()
			s.release(tx, r)
		}
	}
	s.limitBytes(tx)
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
