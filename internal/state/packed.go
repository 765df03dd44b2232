package state

import (
	"iter"
	"strings"

	"lictor/internal/foundation/fairqueue"
)

// A PackedTable is a Table for millions of rows. It stores them encoded, several to a bucket, which saves about 200 bytes a row and
// leaves the garbage collector one pointer to follow. In exchange, each read but Scan allocates its row.
//
// The primary tree maps prefixes to buckets (a burst trie: Heinz, Zobel and Williams, 2002). The bucket of a node without children
// holds all keys that start with its prefix. The bucket of any other node holds only the key that equals its prefix.
type PackedTable[T any] struct {
	AnyTable
	table   *Table[T]
	packing Packing[T]
}

// A Packing converts rows to and from their form in memory. That form is never stored or sent, so it may change.
type Packing[T any] struct {
	// Pack appends all fields except the key and the payload to fields. The payload is retained without a copy.
	Pack func(fields []byte, row *T) (_, payload []byte)
	// Unpack reverses Pack, and sets every field of row. It must not retain fields.
	Unpack func(row *T, key string, fields, payload []byte)
}

// unpack returns a record as a new row.
func (p *PackedTable[T]) unpack(key string, r record) *T {
	row := new(T)
	p.packing.Unpack(row, key, r.fields, r.payload)
	return row
}

// Packed turns a table into a PackedTable. Call it in the table's declaration. As a method of Table, it would add a copy of
// PackedTable to the binary for every row type.
func Packed[T any](t *Table[T], p Packing[T]) *PackedTable[T] { return &PackedTable[T]{t, t, p} }

// cover returns the leaf whose bucket holds key if the key exists, or nil. It also returns the deepest node on the path, and how many
// bytes of key the path matches.
func (n *node) cover(key string) (l *leaf, deepest *node, matched int) {
	for matched < len(key) && len(n.edges) > 0 {
		pos, found := n.edge(key[matched])
		if !found {
			return nil, n, matched
		}
		if n = n.edges[pos].node; !strings.HasPrefix(key[matched:], n.prefix) {
			return nil, n, matched + commonPrefix(key[matched:], n.prefix)
		}
		matched += len(n.prefix)
	}
	return n.leaf, n, matched
}

// Get returns the row with the given primary key, or nil.
func (p *PackedTable[T]) Get(tx *Tx, key string) *T {
	slot := p.table.slot(tx)
	l, deepest, _ := tx.root(slot).cover(key)
	if l == nil {
		tx.watchKey(keyWatch{slot: slot, key: key}, &deepest.changed)
		return nil
	}
	tx.watchKey(keyWatch{slot: slot, key: key}, &l.changed)
	if r, found := l.row.(*bucket).search(key); found {
		return p.unpack(key, r)
	}
	return nil
}

// All iterates over the table in primary key order.
func (p *PackedTable[T]) All(tx *Tx) iter.Seq[*T] { return p.Prefix(tx, "id", "") }

// Each is Table.Each.
func (p *PackedTable[T]) Each(tx *Tx, index, key string) iter.Seq[*T] {
	return p.Prefix(tx, index, key)
}

// Prefix is Table.Prefix.
func (p *PackedTable[T]) Prefix(tx *Tx, index, prefix string) iter.Seq[*T] {
	if index != "id" {
		return p.table.Prefix(tx, index, prefix)
	}
	subtree := p.watchBuckets(tx, prefix)
	return func(yield func(*T) bool) {
		subtree.walk(p.rows(tx.work, func(key string) bool { return strings.HasPrefix(key, prefix) }, yield))
	}
}

// keyChunk limits the memory that Scan allocates for several keys at once, in bytes.
const keyChunk = 4 << 10

// Scan is Prefix on the primary index, for a caller that retains few rows. It allocates none: it overwrites the same row each time,
// and neighboring keys share their memory. Clone a key to retain it.
func (p *PackedTable[T]) Scan(tx *Tx, prefix string) iter.Seq[*T] {
	subtree := p.watchBuckets(tx, prefix)
	return func(yield func(*T) bool) {
		var row T
		var keys strings.Builder
		subtree.walk(func(stored any) bool {
			b := stored.(*bucket)
			for r := range b.all() {
				key := joinKey(&keys, b.prefix, r.suffix)
				if !strings.HasPrefix(key, prefix) {
					continue
				}
				tx.work.Count(max(fairqueue.RowCost, len(r.payload)))
				p.packing.Unpack(&row, key, r.fields, r.payload)
				if !yield(&row) {
					return false
				}
			}
			return true
		})
	}
}

// joinKey returns a key that it has appended to chunk. It replaces a full chunk with a larger one, up to keyChunk.
func joinKey(chunk *strings.Builder, prefix string, suffix []byte) string {
	if size := len(prefix) + len(suffix); size > chunk.Cap()-chunk.Len() {
		size = max(size, min(2*chunk.Cap(), keyChunk))
		chunk.Reset()
		chunk.Grow(size)
	}
	start := chunk.Len()
	chunk.WriteString(prefix)
	chunk.Write(suffix)
	return chunk.String()[start:]
}

// watchBuckets is buckets, and watches the prefix.
func (p *PackedTable[T]) watchBuckets(tx *Tx, prefix string) *node {
	subtree, deepest := p.buckets(tx, prefix)
	tx.watchKey(keyWatch{slot: p.table.slot(tx), key: prefix, prefix: true}, &deepest.changed)
	return subtree
}

// Count returns the number of rows whose primary key starts with prefix. It does not unpack them, and it is not watched.
func (p *PackedTable[T]) Count(tx *Tx, prefix string) (n int) {
	subtree, _ := p.buckets(tx, prefix)
	subtree.walk(func(row any) bool {
		b := row.(*bucket)
		tx.work.Count(fairqueue.RowCost)
		rest := prefix[min(len(prefix), len(b.prefix)):] // empty unless the bucket has a shorter prefix
		for r := range b.all() {
			if len(r.suffix) >= len(rest) && string(r.suffix[:len(rest)]) == rest {
				n++
			}
		}
		return true
	})
	return n
}

// buckets returns the frozen subtree whose buckets hold all keys with a prefix, or nil, and a node that changes whenever they do.
func (p *PackedTable[T]) buckets(tx *Tx, prefix string) (subtree, deepest *node) {
	root := tx.frozenRoot(p.table.slot(tx))
	if l, n, _ := root.cover(prefix); l != nil { // the bucket may have a shorter prefix
		return n, n
	}
	return root.seek(prefix)
}

// From iterates over the rows whose primary key is at least from. It is not watched.
func (p *PackedTable[T]) From(tx *Tx, from string) iter.Seq[*T] {
	root, start := tx.frozenRoot(p.table.slot(tx)), from
	if l, _, matched := root.cover(from); l != nil {
		start = from[:matched]
	}
	return func(yield func(*T) bool) {
		root.walkFrom(start, p.rows(tx.work, func(key string) bool { return key >= from }, yield))
	}
}

// rows returns a visitor of buckets that yields the rows with matching keys.
func (p *PackedTable[T]) rows(w *fairqueue.Work, match func(key string) bool, yield func(*T) bool) func(any) bool {
	return func(row any) bool {
		b := row.(*bucket)
		for r := range b.all() {
			key := b.prefix + string(r.suffix)
			if !match(key) {
				continue
			}
			w.Count(max(fairqueue.RowCost, len(r.payload)))
			if !yield(p.unpack(key, r)) {
				return false
			}
		}
		return true
	}
}

func (p *PackedTable[T]) walk(root *node, visit func(row any) bool) {
	root.walk(p.rows(nil, func(string) bool { return true }, func(row *T) bool { return visit(row) }))
}

// Insert adds a row, or replaces the one with the same key, and touches the table's index.
func (p *PackedTable[T]) Insert(tx *Tx, row *T) {
	p.table.put(tx, row, p.replace)
	tx.Touch(p.Name())
}

func (p *PackedTable[T]) load(tx *Tx, row Row) error {
	err := p.check(row)
	if err == nil {
		p.table.put(tx, any(row).(*T), p.replace)
	}
	return err
}

// replace stores a row in the primary tree and returns the previous one, or nil.
func (p *PackedTable[T]) replace(e *edit, slot int, key string, row *T) (old *T) {
	l, _, matched := e.trees[slot].root.cover(key)
	var b *bucket
	if l != nil {
		b = l.row.(*bucket)
	} else { // take the shortest prefix that leads to no other bucket
		b = &bucket{prefix: strings.Clone(key[:min(matched+1, len(key))])}
	}
	r, found := b.search(key)
	if found {
		old = p.unpack(key, r)
	}
	fields, payload := p.packing.Pack(e.scratch[:0], row)
	e.scratch = appendRecord(fields, key[len(b.prefix):], fields)
	e.insertBucket(slot, b.splice(r, e.scratch[len(fields):], payload))
	e.announce(slot, key)
	return old
}

// insertBucket stores b, or the parts into which it bursts.
func (e *edit) insertBucket(slot int, b *bucket) {
	if !b.overfull() {
		e.insert(slot, b.prefix, b)
		return
	}
	e.delete(slot, b.prefix)
	for _, part := range b.burst() {
		e.insertBucket(slot, part)
	}
}

// Delete removes the row with the same key as row, if any, and touches the table's index.
func (p *PackedTable[T]) Delete(tx *Tx, row *T) {
	e, key, slot := tx.writing(), p.table.key(row), p.table.slot(tx)
	l, _, _ := tx.root(slot).cover(key)
	if l == nil {
		return
	}
	b := l.row.(*bucket)
	r, found := b.search(key)
	if !found {
		return
	}
	p.table.reindex(tx, key, p.unpack(key, r), nil)
	e.announce(slot, key)
	if b.len() == 1 {
		e.delete(slot, b.prefix)
	} else {
		e.insert(slot, b.prefix, b.splice(r, nil))
	}
	tx.Touch(p.Name())
}

// DeleteFunc calls remove for each row whose primary key starts with prefix, in key order, and deletes those for which it returns
// true. It copies each bucket at most once. remove may write to other tables, but must not access this one.
func (p *PackedTable[T]) DeleteFunc(tx *Tx, prefix string, remove func(*T) bool) {
	e, slot := tx.writing(), p.table.slot(tx)
	subtree, _ := p.buckets(tx, prefix)
	subtree.walk(func(row any) bool {
		b := row.(*bucket)
		rest := &bucket{prefix: b.prefix}
		for r := range b.all() {
			key := b.prefix + string(r.suffix)
			old := p.unpack(key, r)
			if strings.HasPrefix(key, prefix) && remove(old) {
				p.table.reindex(tx, key, old, nil)
				e.announce(slot, key)
			} else {
				rest.add(r.suffix, r.fields, r.payload)
			}
		}
		switch len(rest.records) {
		case len(b.records):
			return true
		case 0:
			e.delete(slot, b.prefix)
		default:
			e.insert(slot, b.prefix, rest)
		}
		tx.Touch(p.Name())
		return true
	})
}

// Changes is Table.Changes.
func (p *PackedTable[T]) Changes(tx *Tx, index string, since Version) (keys iter.Seq[string], complete bool) {
	return p.table.Changes(tx, index, since)
}
