package state

import (
	"fmt"
	"iter"

	"lictor/internal/foundation/fairqueue"
)

// Get returns the row with the given primary key, or nil.
func (t *Table[T]) Get(tx *Tx, key string) *T {
	return rowOf[T](tx.find(t.slot(tx), key))
}

// find returns the leaf of a key, or nil, and watches that key.
func (tx *Tx) find(slot int, key string) *leaf {
	l, deepest := tx.root(slot).find(key)
	if l == nil {
		tx.watchKey(keyWatch{slot: slot, key: key}, &deepest.changed)
	} else {
		tx.watchTrigger(&l.changed)
	}
	return l
}

// seek returns the subtree of root that holds the keys with a prefix, or nil, and watches that prefix.
func (tx *Tx) seek(slot int, root *node, prefix string) *node {
	subtree, deepest := root.seek(prefix)
	if subtree == nil {
		tx.watchKey(keyWatch{slot: slot, key: prefix, prefix: true}, &deepest.changed)
	} else {
		tx.watchTrigger(&subtree.changed)
	}
	return subtree
}

// seekFrozen is seek for a subtree that later writes do not affect. An empty result leaves the tree mutable, which saves the next
// write from copying its path again.
func (tx *Tx) seekFrozen(slot int, prefix string) *node {
	subtree := tx.seek(slot, tx.root(slot), prefix)
	if subtree != nil && tx.edit != nil {
		tx.edit.freeze(slot)
	}
	return subtree
}

// rowOf returns l's row, or nil if l is nil.
func rowOf[T any](l *leaf) *T {
	if l == nil {
		return nil
	}
	return l.row.(*T)
}

// counted returns a row that an iterator has reached, and counts it towards w.
func counted[T any](w *fairqueue.Work, row any) *T {
	w.Count(fairqueue.RowCost)
	return row.(*T)
}

// First returns the first row with the given key in an index, or nil. For a non-unique index, key must come from Key.
func (t *Table[T]) First(tx *Tx, index, key string) *T {
	slot, unique := t.indexSlot(tx, index)
	if unique {
		return rowOf[T](tx.find(slot, key))
	}
	return rowOf[T](tx.seek(slot, tx.root(slot), key).first())
}

// Last returns the last row of an index, or nil.
func (t *Table[T]) Last(tx *Tx, index string) *T { return t.LastOf(tx, index, "") }

// Empty reports whether the table has no committed rows. It neither locks nor allocates.
func (t *Table[T]) Empty(db *DB) bool {
	return (*db.live.Load().roots.Load())[db.slots[t.id]].last() == nil
}

// All iterates over the table in primary key order.
func (t *Table[T]) All(tx *Tx) iter.Seq[*T] { return t.Prefix(tx, "id", "") }

// Each iterates over the rows with the given key in an index, in primary key order. The key must come from Key.
func (t *Table[T]) Each(tx *Tx, index, key string) iter.Seq[*T] { return t.Prefix(tx, index, key) }

// Prefix iterates in key order over the rows whose key in an index starts with prefix. The iterator sees the table as of the call,
// so a write transaction may modify the table meanwhile.
func (t *Table[T]) Prefix(tx *Tx, index, prefix string) iter.Seq[*T] {
	slot, _ := t.indexSlot(tx, index)
	subtree := tx.seekFrozen(slot, prefix)
	return func(yield func(*T) bool) {
		subtree.walk(func(row any) bool { return yield(counted[T](tx.work, row)) })
	}
}

// List returns the rows that Prefix would yield. Unlike Prefix, it does not make the next write copy its path in the tree.
func (t *Table[T]) List(tx *Tx, index, prefix string) (rows []*T) {
	slot, _ := t.indexSlot(tx, index)
	tx.seek(slot, tx.root(slot), prefix).walk(func(row any) bool {
		rows = append(rows, counted[T](tx.work, row))
		return true
	})
	return rows
}

// From iterates over the rows whose primary key is at least key. It is not watched.
func (t *Table[T]) From(tx *Tx, key string) iter.Seq[*T] {
	root := tx.frozenRoot(t.slot(tx))
	return func(yield func(*T) bool) {
		root.walkFrom(key, func(row any) bool { return yield(counted[T](tx.work, row)) })
	}
}

// Insert adds a row, or replaces the one with the same key, and touches the table's index.
func (t *Table[T]) Insert(tx *Tx, row *T) {
	t.put(tx, row, t.replace)
	tx.Touch(t.name)
}

// put adds or replaces a row in all indexes. replace does so in the primary tree.
func (t *Table[T]) put(tx *Tx, row *T, replace func(e *edit, slot int, key string, row *T) (old *T)) {
	e, key, slot := tx.writing(), t.key(row), t.slot(tx)
	if key == "" {
		panic(fmt.Sprintf("state: table %s: row has no key", t.name))
	}
	if write := e.streamed[t.id]; write != nil {
		write(row)
		return
	}
	if t.derive != nil {
		t.derive(row)
	}
	t.reindex(tx, key, replace(e, slot, key, row), row)
}

// replace stores a row in a tree and returns the previous one, or nil.
func (t *Table[T]) replace(e *edit, slot int, key string, row *T) (old *T) {
	if old, _ = e.insert(slot, key, row).(*T); old == nil {
		e.announce(slot, key)
	}
	return old
}

// reindex updates the secondary indexes and journals for a row that changes from old to row. Either may be nil.
func (t *Table[T]) reindex(tx *Tx, key string, old, row *T) {
	t.record(tx, 0, key)
	slot := t.slot(tx)
	for i := range t.secondary {
		x, nth := &t.secondary[i], i+1
		before, after := x.keysOf(old), x.keysOf(row)
		if x.Distinct {
			t.recount(tx, nth, before, after)
			continue
		}
		for j, k := range before {
			if j >= len(after) || after[j] != k {
				k = x.treeKey(k, key)
				tx.edit.delete(slot+nth, k)
				t.record(tx, nth, k)
			}
		}
		for _, k := range after {
			k = x.treeKey(k, key)
			t.replace(tx.edit, slot+nth, k, row)
			t.record(tx, nth, k)
		}
	}
}

func (x *Index[T]) keysOf(row *T) []string {
	if row == nil {
		return nil
	}
	return x.Keys(row)
}

// Delete removes the row with the same key as row, if any, and touches the table's index.
func (t *Table[T]) Delete(tx *Tx, row *T) {
	e, key, slot := tx.writing(), t.key(row), t.slot(tx)
	l, _ := tx.root(slot).find(key)
	if l == nil {
		return
	}
	t.reindex(tx, key, l.row.(*T), nil)
	e.delete(slot, key)
	tx.Touch(t.name)
}

// treeKey returns the key as stored in the tree. A non-unique index appends the primary key to distinguish rows.
func (x *Index[T]) treeKey(key, primary string) string {
	if x.Unique {
		return key
	}
	return key + primary
}
