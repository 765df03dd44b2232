package session

import (
	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/state"
)

// Cascade is the state.Cascade that invalidates the sessions whose node was removed or whose check was removed or became critical.
// It also deletes the coordinates of missing nodes.
func Cascade(tx *state.Tx, event any) {
	switch e := event.(type) {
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
	}
}

func invalidateAll(tx *state.Tx, index, key string) {
	for s := range Sessions.Each(tx, index, key) {
		Remove(tx, s.ID)
	}
}
