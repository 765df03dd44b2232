package timeline

import (
	"strings"
	"unicode/utf8"

	"lictor/catalog"
	"lictor/internal/state"
)

const (
	// maxOutput is the length to which an event's output is shortened, in bytes.
	maxOutput = 256
	// guaranteedEvents is the length up to which a series may grow at the expense of others. It must never change.
	guaranteedEvents = 20
)

// Cascade is the state.Cascade that records each catalog.Change.
func Cascade(tx *state.Tx, event any) {
	change, ok := event.(*catalog.Change)
	if !ok {
		return
	}
	if w := newWriter(tx); w.Settings.Enabled {
		w.record(change)
		w.save()
	}
}

// A writer changes the history in one transaction. Its Status is stored by save, after which the writer must not be used.
type writer struct {
	tx *state.Tx
	*Status
}

func newWriter(tx *state.Tx) *writer { return &writer{tx, new(ReadStatus(tx))} }

func (w *writer) save() {
	statuses.Insert(w.tx, w.Status)
	w.Status = nil
}

func (w *writer) record(c *catalog.Change) {
	w.tx.Grows() // an event takes more memory than the row that a deregistration removes
	w.startMarking()
	w.Recorded++
	w.followClock()
	r := &record{Seq: w.Recorded, Index: w.tx.Index(), Time: w.Time, Type: c.Type, Node: c.Node, ServiceID: c.ServiceID,
		ServiceName: c.ServiceName, CheckID: c.CheckID, CheckName: c.CheckName, From: c.From, To: c.To, Output: shorten(c.Output)}
	r.Current = w.Marked && r.setsStatus()
	series, groupKey := r.series(), r.group()
	if previous := records.LastOf(w.tx, bySeries, series); previous != nil {
		r.Ordinal = previous.Ordinal + 1
		w.setCurrent(previous, false)
	}
	records.Insert(w.tx, r)
	w.account(r, series, groupKey, 1)
	if w.Marked {
		w.markGone(r, groupKey)
	}
	// A flapping check replaces its own events.
	for w.Bytes > w.Settings.MaxBytes && longSeriesTable.Get(w.tx, series) != nil {
		w.evict(records.First(w.tx, bySeries, series))
	}
	w.limitBytes()
}

// shorten cuts output to maxOutput bytes without splitting a character. The result does not retain a longer string.
// Unlike package shorten it keeps invalid UTF-8, as every replica of every release must.
func shorten(output string) string {
	if len(output) <= maxOutput {
		return output
	}
	end := maxOutput
	for end > maxOutput-utf8.UTFMax+1 && !utf8.RuneStart(output[end]) {
		end--
	}
	return strings.Clone(output[:end])
}

// remove deletes a record, which must be the oldest of its series.
func (w *writer) remove(r *record) {
	records.Delete(w.tx, r)
	w.account(r, r.series(), r.group(), -1)
}

// account updates the totals, the group and the series after a record was inserted (sign 1) or deleted (sign -1).
func (w *writer) account(r *record, series, groupKey string, sign int64) {
	w.Events += sign
	w.Bytes += sign * r.size()
	g := &group{Key: groupKey}
	if old := groups.Get(w.tx, g.Key); old != nil {
		*g = *old
	} else {
		w.Bytes += g.size()
	}
	g.Bytes += sign * r.size()
	g.CurrentBytes += sign * r.currentSize()
	if g.Bytes > 0 {
		groups.Insert(w.tx, g)
	} else {
		groups.Delete(w.tx, g)
		w.Bytes -= g.size()
	}

	var events uint64
	if oldest := records.First(w.tx, bySeries, series); oldest != nil {
		events = records.LastOf(w.tx, bySeries, series).Ordinal - oldest.Ordinal + 1
	}
	if events > guaranteedEvents {
		longSeriesTable.Insert(w.tx, &longSeries{Key: series, Group: g.Key, Events: events})
	} else if s := longSeriesTable.Get(w.tx, series); s != nil {
		longSeriesTable.Delete(w.tx, s)
	}
}
