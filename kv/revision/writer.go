package revision

import (
	"cmp"
	"slices"

	"lictor/internal/state"
)

// A writer changes the records of one setting in one command. It edits the records of one key at a time, between open and flush, and
// the usage until save. A row that changes several times is thus stored once.
type writer struct {
	*Setting
	tx      *state.Tx
	used    usage
	changed bool      // a record has been written or removed
	removed int       // the number of removed records
	time    string    // see formatNow
	stored  []*record // of the open key, oldest first, as the table has them
	edited  []*record // what flush replaces them with
}

// writer returns a writer for the setting. Until its save, nothing else may read or change the setting's usage.
func (s *Setting) writer(tx *state.Tx) *writer {
	return &writer{Setting: s, tx: tx, used: *s.usage(tx)}
}

// save stores the usage.
func (w *writer) save() {
	if w.changed {
		usages.Insert(w.tx, new(w.used))
		w.tx.Touch(records.Name()) // also if a record was added and removed before flush
	}
}

// now returns the time of the current command. A write that was in flight while history was being enabled has none.
func (w *writer) now() int64 { return cmp.Or(w.tx.Origin().Time, w.used.Enabled) }

// open begins to edit the records of a key.
func (w *writer) open(key string) { w.edit(recordsOf(w.tx, key)) }

// edit is open for a caller that has read all records of the key.
func (w *writer) edit(stored []*record) {
	w.stored = stored
	w.edited = append(w.edited[:0], stored...)
}

// flush stores the records of the open key.
func (w *writer) flush() {
	edited := w.edited
	for _, old := range w.stored {
		for len(edited) > 0 && edited[0].Revision.Index < old.Revision.Index {
			records.Insert(w.tx, edited[0])
			edited = edited[1:]
		}
		if len(edited) == 0 || edited[0].Revision.Index > old.Revision.Index {
			records.Delete(w.tx, old)
			continue
		}
		if edited[0] != old {
			records.Insert(w.tx, edited[0])
		}
		edited = edited[1:]
	}
	for _, r := range edited {
		records.Insert(w.tx, r)
	}
}

func (w *writer) isStored(r *record) bool {
	i, found := search(w.stored, r)
	return found && w.stored[i] == r
}

// search returns the position of r's index among the records of its key.
func search(ofKey []*record, r *record) (position int, found bool) {
	return slices.BinarySearchFunc(ofKey, r.Revision.Index, func(other *record, index uint64) int {
		return cmp.Compare(other.Revision.Index, index)
	})
}

// put adds a record to the open key, or replaces the one with the same index.
func (w *writer) put(r *record) {
	i, found := search(w.edited, r)
	if found {
		w.count(w.edited[i], -1)
		w.edited[i] = r
	} else {
		w.edited = slices.Insert(w.edited, i, r)
	}
	w.count(r, 1)
}

// change modifies the record of the open key at a position. It copies a stored record first.
func (w *writer) change(i int, modify func(*record)) {
	w.count(w.edited[i], -1)
	if w.isStored(w.edited[i]) {
		w.edited[i] = new(*w.edited[i])
	}
	modify(w.edited[i])
	w.count(w.edited[i], 1)
}

// removeFunc removes the records of the open key that match, and returns their number.
func (w *writer) removeFunc(matches func(*record) bool) int {
	retained := w.edited[:0]
	for _, r := range w.edited {
		if matches(r) {
			w.countRemoval(r)
		} else {
			retained = append(retained, r)
		}
	}
	removed := len(w.edited) - len(retained)
	w.edited = retained
	return removed
}

// countRemoval stops counting a record, and notes what a rollback can no longer know.
func (w *writer) countRemoval(r *record) {
	w.count(r, -1)
	w.removed++
	u := &w.used
	if u.Started == nil {
		return
	}
	if r.Recreated || (r.Revision.Deleted() && !r.Created) {
		u.Horizon = max(u.Horizon, r.Revision.Index)
	}
	if u.Removed == nil || r.Revision.Index > u.Removed.Index {
		u.Removed = cmp.Or(r.Revision.mark(), u.Removed)
	}
}

// count adds a record to the usage, or with a sign of -1 stops counting it.
func (w *writer) count(r *record, sign int64) {
	w.changed = true
	u, size := &w.used, r.Revision.Size()
	if r.Class == held && u.Bounded {
		size = r.Revision.heldSize()
	}
	size *= sign
	u.Bytes += size
	switch r.Class {
	case large:
		u.LargeBytes += size
	case held:
		u.HeldBytes += size
	}
}

// writers holds the writers of a command that spans several settings, by their prefixes.
type writers map[string]*writer

func (all writers) of(tx *state.Tx, prefix string) *writer {
	if all[prefix] == nil {
		all[prefix] = SettingAt(tx, prefix).writer(tx)
	}
	return all[prefix]
}

// save stores the usages. Their order does not matter.
func (all writers) save() {
	for _, w := range all {
		w.save()
	}
}

func (s *Setting) usage(tx *state.Tx) *usage { return usages.Get(tx, exact(s.Prefix)) }

func changeUsage(tx *state.Tx, prefix string, change func(*usage)) {
	u := *usages.Get(tx, exact(prefix))
	change(&u)
	usages.Insert(tx, &u)
}
