package coordinate

import (
	"slices"
	"strings"

	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Updated is the event for a written coordinate. This package does not know the catalog, so the event's handler must call Remove in
// the same transaction if the node does not exist.
type Updated struct{ Node string }

// BatchUpdate is the command that writes coordinates. It skips invalid and unchanged ones, and emits Updated for the rest.
type BatchUpdate struct {
	Entries []*Entry
}

// Apply returns no result.
func (b *BatchUpdate) Apply(tx *state.Tx) (any, error) {
	for _, e := range b.Entries {
		if e == nil || e.Node == "" || !e.Coord.Valid() {
			continue
		}
		if isStored(tx, e) {
			continue
		}
		entries.Insert(tx, e)
		tx.Emit(Updated{e.Node})
		tx.Touch(nodeIndex + strings.ToLower(e.Node))
	}
	return nil, nil
}

// isStored reports whether the table already holds an identical entry.
func isStored(tx *state.Tx, e *Entry) bool {
	old := entries.Get(tx, key(e.Node)+e.Segment)
	return old != nil && old.Node == e.Node && old.Coord.same(e.Coord)
}

func (c *Coordinate) same(d *Coordinate) bool {
	return c.Error == d.Error && c.Adjustment == d.Adjustment && c.Height == d.Height && slices.Equal(c.Vec, d.Vec)
}
