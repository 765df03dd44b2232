package summary

import (
	"lictor/catalog"
	"lictor/internal/acl"
)

// A Listing holds service summaries. Its index follows the summarized instances, their nodes and their checks, even if no row
// changes. It is encoded as an acl.Listing.
type Listing[T any] struct {
	acl.Listing[T]
	revision revision
}

// Revision implements view.Revised.
func (l Listing[T]) Revision() uint64 { return uint64(l.revision) }

// A revision is a hash of a sequence of modify indexes.
type revision uint64

func (r *revision) add(entries []*catalog.Entry) {
	for _, e := range entries {
		r.addIndex(e.Node.ModifyIndex)
		r.addIndex(e.Service.ModifyIndex)
		for _, c := range e.Checks {
			r.addIndex(c.ModifyIndex)
		}
	}
}

func (r *revision) addIndex(index uint64) {
	const multiplier = 0x9e3779b97f4a7c15 // large and odd
	*r = *r*multiplier + revision(index)
}
