package session

import (
	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/state"
)

// Cascade invalidates the sessions whose node was removed or whose check was removed or became critical, and deletes the
// coordinates of missing nodes. It consumes the transaction's events and leaves only Invalidated and catalog.Change, for later
// handlers. Call it after each command, in the same transaction; repeated calls are safe.
func Cascade(tx *state.Tx) {
	var remaining []any
	for events := tx.Events(); len(events) > 0; events = tx.Events() {
		for _, e := range events {
			switch e := e.(type) {
			case coordinate.Updated:
				if !catalog.HasNode(tx, e.Node) {
					coordinate.Remove(tx, e.Node)
				}
			case catalog.NodeRemoved:
				coordinate.Remove(tx, e.Node)
				invalidateAll(tx, "node", state.FoldKey(e.Node))
			case catalog.CheckRemoved:
				invalidateAll(tx, "check", state.FoldKey(e.Node, e.CheckID))
			case catalog.CheckCritical:
				invalidateAll(tx, "check", state.FoldKey(e.Node, e.CheckID))
			case Invalidated, *catalog.Change:
				remaining = append(remaining, e)
			}
		}
	}
	for _, e := range remaining {
		tx.Emit(e)
	}
}

func invalidateAll(tx *state.Tx, index, key string) {
	for s := range Sessions.Each(tx, index, key) {
		Remove(tx, s.ID)
	}
}
