package state

import "iter"

// A keyCount is what a Distinct index holds in place of a row.
type keyCount struct {
	key  string
	rows int
}

// recount updates the table's nth index, which is Distinct, for a row whose keys change from before to after.
func (t *Table[T]) recount(tx *Tx, nth int, before, after []string) {
	for _, key := range after {
		t.record(tx, nth, key)
	}
	before, after = withoutCommonEnds(before, after)
	slot := t.slot(tx) + nth
	for _, key := range after {
		addCount(tx, slot, key, 1)
	}
	for _, key := range before {
		t.record(tx, nth, key)
		addCount(tx, slot, key, -1)
	}
}

// withoutCommonEnds drops the keys with which both lists start, and those with which both end.
func withoutCommonEnds(a, b []string) (_, _ []string) {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return a, b
}

func addCount(tx *Tx, slot int, key string, rows int) {
	l, _ := tx.root(slot).find(key)
	if l != nil {
		rows += l.row.(*keyCount).rows
	}
	if l == nil || rows == 0 {
		tx.edit.announce(slot, key)
	}
	if rows == 0 {
		tx.edit.delete(slot, key)
		return
	}
	tx.edit.insert(slot, key, &keyCount{key, rows})
}

// Counts returns the keys of a Distinct index in order, each with the number of times that rows have it. It watches nothing.
func (t *Table[T]) Counts(tx *Tx, index string) iter.Seq2[string, int] {
	slot, _ := t.indexSlot(tx, index)
	return keyCounts(tx, slot)
}

func keyCounts(tx *Tx, slot int) iter.Seq2[string, int] {
	root := tx.frozenRoot(slot)
	return func(yield func(string, int) bool) {
		root.walk(func(row any) bool {
			c := counted[keyCount](tx.work, row)
			return yield(c.key, c.rows)
		})
	}
}

// Distinct returns the keys of a Distinct index that start with prefix, in order. Its watch fires only when such a key appears or
// disappears.
func (t *Table[T]) Distinct(tx *Tx, index, prefix string) iter.Seq[string] {
	slot, _ := t.indexSlot(tx, index)
	subtree, deepest := tx.frozenRoot(slot).seek(prefix)
	tx.watchKey(keyWatch{slot: slot, key: prefix, prefix: true}, &deepest.changed)
	return func(yield func(string) bool) {
		subtree.walk(func(row any) bool { return yield(counted[keyCount](tx.work, row).key) })
	}
}
