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
		invalidateAll(tx, "node", state.FoldKey(e.Node), nodeRemoved)
	case catalog.CheckRemoved:
		reason := nodeRemoved // a node's checks are removed before it
		if catalog.HasNode(tx, e.Node) {
			reason = "check " + e.CheckID + " was deregistered"
		}
		invalidateAll(tx, "check", state.FoldKey(e.Node, e.CheckID), reason)
	case catalog.CheckCritical:
		invalidateAll(tx, "check", state.FoldKey(e.Node, e.CheckID), "check "+e.CheckID+" became critical")
	}
}

const nodeRemoved = "its node was deregistered or renamed"

func invalidateAll(tx *state.Tx, index, key, reason string) {
	for s := range Sessions.Each(tx, index, key) {
		remove(tx, s.ID, reason)
	}
}
