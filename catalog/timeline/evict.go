package timeline

import (
	"lictor/catalog"
	"lictor/raftstore"
)

// evictionRelease is the finalization from which log entries mark events.
const evictionRelease = "0.4.0"

// pastShare is the reciprocal of the share of a group that its past events may keep at the expense of its current ones. A service with
// very many checks thus still has a recent history. Apply depends on it, so it must never change.
const pastShare = 10

// limitBytes evicts events until the history fits.
func (w *writer) limitBytes() {
	for w.Bytes > w.Settings.MaxBytes {
		w.evict(w.nextToEvict())
	}
}

// nextToEvict chooses an event of the largest group: the oldest of its longest series, or else its oldest. If that is a current event,
// the group's past events go first, and then those of dispensable groups.
// In old logs, before the finalization for evictionRelease, no event is marked as current.
func (w *writer) nextToEvict() *record {
	largest := groups.Last(w.tx, bySize)
	if longest := longSeriesTable.LastOf(w.tx, bySize, largest.Key); longest != nil {
		return records.First(w.tx, bySeries, longest.Key)
	}
	oldest := w.oldestOf(largest)
	if !oldest.Current {
		return oldest
	}
	if pastBytes := largest.Bytes - largest.CurrentBytes; pastBytes > largest.Bytes/pastShare {
		return records.First(w.tx, byGroup, largest.Key+pastEvents)
	}
	if other := groups.First(w.tx, byDispensable, ""); other != nil {
		return w.oldestOf(other)
	}
	return oldest
}

func (w *writer) oldestOf(g *group) *record {
	past, current := records.First(w.tx, byGroup, g.Key+pastEvents), records.First(w.tx, byGroup, g.Key+currentEvents)
	if past == nil || (current != nil && current.Seq < past.Seq) {
		return current
	}
	return past
}

func (w *writer) evict(r *record) {
	w.remove(r)
	w.Evicted++
}

// startMarking marks the existing events and groups, the first time that it is called after that finalization.
func (w *writer) startMarking() {
	if w.Marked || !raftstore.FinalizedFor(w.tx, evictionRelease) {
		return
	}
	w.Marked = true
	for r := range records.All(w.tx) {
		if records.LastOf(w.tx, bySeries, r.series()).Seq == r.Seq {
			w.setCurrent(r, r.setsStatus())
			w.markGone(r, r.group())
		}
	}
}

// setsStatus reports whether the event leaves a check with a status.
func (r *record) setsStatus() bool { return r.CheckID != "" && r.Type != catalog.Deregistration }

// setCurrent changes the mark of a stored record.
func (w *writer) setCurrent(r *record, current bool) {
	if r.Current == current {
		return
	}
	changed, g := *r, *groups.Get(w.tx, r.group())
	changed.Current = current
	g.CurrentBytes += changed.currentSize() - r.currentSize()
	records.Insert(w.tx, &changed)
	groups.Insert(w.tx, &g)
}

// markGone notes whether the service of a stored record still has instances.
func (w *writer) markGone(r *record, groupKey string) {
	if r.ServiceName == "" || r.Type == catalog.Transition {
		return
	}
	goneAt := r.Seq
	if catalog.HasService(w.tx, r.ServiceName) {
		goneAt = 0
	}
	if old := groups.Get(w.tx, groupKey); old.GoneAt != goneAt {
		g := *old
		g.GoneAt = goneAt
		groups.Insert(w.tx, &g)
	}
}
