package timeline

import (
	"iter"

	"lictor/catalog"
	"lictor/internal/state"
)

//go:generate go tool msgp -o commands_gen.go -tests=false -io=false

// Configure stores the settings and enforces their size limit. Disabling the history deletes its events, because the last event
// of a check would no longer tell its status.
type Configure struct {
	Settings Settings
	Time     int64 // Unix nanoseconds
}

// Apply returns no result.
func (c *Configure) Apply(tx *state.Tx) (any, error) {
	w := newWriter(tx)
	w.Settings, w.Time = c.Settings, max(w.Time, c.Time)
	if !c.Settings.Enabled {
		for r := range records.All(tx) {
			w.remove(r)
		}
	}
	w.startMarking()
	w.limitBytes()
	w.save()
	tx.Touch(settingsIndex)
	return nil, nil
}

// Prune removes up to Limit expired events, beginning at the sequence number From.
type Prune struct {
	Before int64 // Unix nanoseconds
	From   uint64
	Limit  int
	// Through is the last sequence number to remove, or 0 for no limit.
	Through uint64 `msg:"Through,omitempty"`
}

// Apply returns no result.
func (c *Prune) Apply(tx *state.Tx) (any, error) {
	w, left := newWriter(tx), c.Limit
	before := w.Events
	for r := range expired(tx, c.From, c.Before) {
		if left <= 0 || (c.Through != 0 && r.Seq > c.Through) {
			break
		}
		left--
		if records.First(tx, bySeries, r.series()) == r { // an older one may have expired since the leader chose From
			w.remove(r)
		}
	}
	if w.Events < before {
		w.save()
	}
	return nil, nil
}

// expired yields the records from a sequence number on that are older than before, oldest first. The event that gave a check its
// current status never expires.
func expired(tx *state.Tx, from uint64, before int64) iter.Seq[*record] {
	return func(yield func(*record) bool) {
		for r := range records.From(tx, sortable(from)) {
			if r.Time >= before {
				return
			}
			if !r.isCurrentStatus(tx) && !yield(r) {
				return
			}
		}
	}
}

// isCurrentStatus reports whether the event gave an existing check its current status.
func (r *record) isCurrentStatus(tx *state.Tx) bool {
	c := catalog.FindCheck(tx, r.Node, r.CheckID)
	return c != nil && latestOf(tx, c) == r
}
