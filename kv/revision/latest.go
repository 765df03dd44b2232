package revision

import "lictor/internal/state"

// Latest returns the newest stored revision of a key, or nil.
func Latest(tx *state.Tx, key string) *Revision {
	if r := records.LastOf(tx, "id", exact(key)); r != nil {
		return &r.Revision
	}
	return nil
}

// Watch watches the revisions of the keys under a prefix, and returns Changed.
func Watch(tx *state.Tx, prefix string) uint64 {
	records.Prefix(tx, "id", escape(prefix))
	return Changed(tx)
}
