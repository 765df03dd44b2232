package revision

import "lictor/internal/state"

// boundsIndex names the log index of StartBounds.
const boundsIndex = "kv-bounds"

// Bounded reports whether StartBounds has been applied. Until then, KV commands keep the rules with which old logs were written.
func Bounded(tx *state.Tx) bool { return tx.Unwatched().Changed(boundsIndex) != 0 }

// StartBounds makes all present and future settings record TTLs and locks, hold overwritten values and enforce the hold limit.
func StartBounds(tx *state.Tx) {
	if Bounded(tx) {
		return
	}
	tx.Touch(boundsIndex)
	for _, s := range Settings(tx) {
		var overhead int64
		for r := range records.Prefix(tx, "age", classKey(s.Prefix, held)) {
			overhead += r.Revision.heldSize() - r.Revision.Size()
		}
		changeUsage(tx, s.Prefix, func(u *usage) {
			u.Bounded = true
			u.Bytes += overhead
			u.HeldBytes += overhead
		})
	}
}
