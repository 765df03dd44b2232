package state

import (
	"fmt"
	"iter"
)

// Get finds the row with this key, or nil.
func (t *Table[T]) Get(tx *Tx, key string) *T {
	l, deepest := tx.root(t.slot(tx)).find(key)
	return row[T](tx, l, deepest)
}

// row is what a look-up has found, if anything, and watches it.
func row[T any](tx *Tx, l *leaf, deepest *node) *T {
	if l == nil {
		if tx.watch != nil {
			tx.watch.add(deepest.changed.channel())
		}
		return nil
	}
	if tx.watch != nil {
		tx.watch.add(l.changed.channel())
	}
	return l.row.(*T)
}

// First finds the first row with this key in an index, or nil. On an index that is not unique the key must be made by
// Key.
func (t *Table[T]) First(tx *Tx, index, key string) *T {
	slot, unique := t.find(tx, index)
	if unique {
		l, deepest := tx.root(slot).find(key)
		return row[T](tx, l, deepest)
	}
	under, deepest := tx.root(slot).seek(key)
	return end[T](tx, under.first(), deepest)
}

// Last finds the last row of the whole index, or nil.
func (t *Table[T]) Last(tx *Tx, index string) *T {
	slot, _ := t.find(tx, index)
	root := tx.root(slot)
	return end[T](tx, root.last(), root)
}

// end is the row at one end of what is under a node, which is watched.
func end[T any](tx *Tx, l *leaf, deepest *node) *T {
	if tx.watch != nil {
		tx.watch.add(deepest.changed.channel())
	}
	if l == nil {
		return nil
	}
	return l.row.(*T)
}

// Empty reports whether the table has no committed rows. It neither locks nor allocates.
func (t *Table[T]) Empty(db *DB) bool {
	return (*db.live.Load().roots.Load())[db.slots[t.number]].last() == nil
}

// All runs over the table in the order of its keys.
func (t *Table[T]) All(tx *Tx) iter.Seq[*T] { return t.Prefix(tx, "id", "") }

// Each runs over the rows with this key, which Key made, in an index, in the order of their primary keys.
func (t *Table[T]) Each(tx *Tx, index, key string) iter.Seq[*T] { return t.Prefix(tx, index, key) }

// Prefix runs over the rows whose key in an index begins with prefix, in the order of the keys. In a writing Tx the
// table may be changed meanwhile: the run sees it as it was at its begin.
func (t *Table[T]) Prefix(tx *Tx, index, prefix string) iter.Seq[*T] {
	slot, _ := t.find(tx, index)
	under, deepest := tx.still(slot).seek(prefix)
	if tx.watch != nil {
		tx.watch.add(deepest.changed.channel())
	}
	return func(yield func(*T) bool) {
		under.walk(func(row any) bool { return yield(row.(*T)) })
	}
}

// From runs over the rows whose primary key is at least key. It is not watched.
func (t *Table[T]) From(tx *Tx, key string) iter.Seq[*T] {
	root := tx.still(t.slot(tx))
	return func(yield func(*T) bool) {
		root.walkFrom(key, func(row any) bool { return yield(row.(*T)) })
	}
}

// Insert adds a row, or replaces the one with the same key, and moves the table's index.
func (t *Table[T]) Insert(tx *Tx, row *T) {
	t.put(tx, row)
	tx.Touch(t.name)
}

// put adds or replaces a row in all indexes.
func (t *Table[T]) put(tx *Tx, row *T) {
	e, key, slot := tx.writing(), t.key(row), t.slot(tx)
	if key == "" {
		panic(fmt.Sprintf("state: table %s: row has no key", t.name))
	}
	if write := e.streamed[t.number]; write != nil {
		write(row)
		return
	}
	was, _ := e.insert(slot, key, row).(*T)
	t.reindex(tx, key, was, row)
}

// reindex updates the secondary indexes and journals for a row that changes from was to row. Either may be nil.
func (t *Table[T]) reindex(tx *Tx, key string, was, row *T) {
	t.record(tx, 0, key)
	slot := t.slot(tx)
	for i := range t.others {
		x, nth := &t.others[i], i+1
		before, after := x.keysOf(was), x.keysOf(row)
		if x.Distinct {
			t.recount(tx, nth, before, after)
			continue
		}
		for j, k := range before {
			if j >= len(after) || after[j] != k {
				k = x.full(k, key)
				tx.edit.delete(slot+nth, k)
				t.record(tx, nth, k)
			}
		}
		for _, k := range after {
			k = x.full(k, key)
			tx.edit.insert(slot+nth, k, row)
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

// Delete removes the row with the same key as row, if there is one, and moves the table's index.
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

// full is a key of the index as its tree has it: that of the row behind it tells rows with the same key apart.
func (x *Index[T]) full(key, primary string) string {
	if x.Unique {
		return key
	}
	return key + primary
}
