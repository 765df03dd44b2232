package revision

import (
	"slices"
	"time"

	"lictor/internal/state"
)

// Apply depends on these limits, so they must never change.
const (
	// HoldTime is how long the state before a recursive delete or a rollback is exempt from MaxBytes.
	HoldTime = 24 * time.Hour
	// maxHeldBytes limits the held revisions of a setting whose MaxBytes is lower. The latest recursive delete may exceed it.
	maxHeldBytes = 256 << 20
)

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

// Pin holds the state that a key had before the current command, which must change the key next. current describes the key's
// entry, and is nil if it has none. Pin does nothing for a key without history.
func Pin(tx *state.Tx, key string, current *Revision) {
	s := SettingFor(tx, key)
	if s == nil || s.usage(tx).Started == nil {
		return
	}
	stored := recordsOf(tx, key)
	if len(stored) == 0 && current != nil {
		stored = append(stored, &record{Revision: *current, Prefix: s.Prefix})
	}
	for _, r := range slices.Backward(stored) {
		if r.Revision.Index < tx.Index() {
			pinned := *r
			pinned.Pinned, pinned.Class, pinned.Since = true, held, max(r.Since, s.now(tx))
			put(tx, &pinned)
			return
		}
	}
}

// LimitHeld releases the revisions of earlier commands, oldest command first, while a setting holds too many bytes.
func LimitHeld(tx *state.Tx) {
	for _, s := range Settings(tx) {
		s.limitHeld(tx, max(maxHeldBytes, s.MaxBytes))
	}
}

func (s *Setting) limitHeld(tx *state.Tx, limit int64) {
	var releasing int64 // the time of the command whose revisions are being released
	for r := s.oldest(tx, held); r != nil && r.Since < s.now(tx); r = s.oldest(tx, held) {
		if r.Since != releasing && s.usage(tx).HeldBytes <= limit {
			return
		}
		releasing = r.Since
		s.ReleaseOldest(tx)
	}
}

// HasEndedHold reports whether a revision has been held for HoldTime at now, in Unix nanoseconds.
func (s *Setting) HasEndedHold(tx *state.Tx, now int64) bool {
	r := s.oldest(tx, held)
	return r != nil && now-r.Since > int64(HoldTime)
}

// ReleaseOldest subjects the oldest held revision, which must exist, to the byte limit.
func (s *Setting) ReleaseOldest(tx *state.Tx) {
	r := *s.oldest(tx, held)
	r.Pinned, r.Class = false, s.classOf(tx, &r.Revision)
	put(tx, &r)
	s.limitBytes(tx)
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
