package coordinate

import (
	"strings"

	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Import stores a coordinate from a Consul snapshot. Like BatchUpdate, it skips invalid ones.
func Import(tx *state.Tx, f consulsnap.Fields) error {
	e := &Entry{}
	if err := f.Into(e); err != nil {
		return err
	}
	if e.Node == "" || !e.Coord.Valid() {
		return nil
	}
	entries.Insert(tx, e)
	tx.Touch(nodeIndex + strings.ToLower(e.Node))
	return nil
}
