package state

import (
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/tinylib/msgp/msgp"
)

// A Row is a table's element. Snapshots contain its MessagePack encoding, which msgp generates.
type Row interface {
	msgp.Marshaler
	msgp.Unmarshaler
}

// AnyTable is a Table of any row type.
type AnyTable interface {
	// Name returns the table's name, which is unique in a DB. It is part of the snapshot format and must not change.
	Name() string
	tableID() int
	indexNames() []string
	newRow() Row
	check(Row) error
	load(*Tx, Row) error
	walk(root *node, visit func(row any) bool)
}

// A Table is the schema for rows of type T; the rows themselves are accessed through a Tx. Inserted rows are immutable: to change
// one, insert a modified copy. The zero value is not usable.
type Table[T any] struct {
	name      string
	id        int // see idForName
	key       func(row *T) string
	secondary []Index[T]
	tracked   uint64       // bit n is set if the nth index has a journal
	derive    func(row *T) // see Derive; may be nil
}

// An Index finds rows by a key that is computed from the row.
type Index[T any] struct {
	// Name is unique in the table.
	Name string
	// Keys returns the row's keys; a row with none is not indexed. Build them with Key, so that a lookup does not also match longer
	// keys.
	Keys func(row *T) []string
	// Unique means that no two rows have the same key.
	Unique bool
	// Distinct makes the index hold each key once, without its rows. Only Table.Distinct and Table.Changes may read it.
	Distinct bool
}

// NewTable declares a table. key returns a row's primary key, which must not be empty. *T must implement Row.
func NewTable[T any](name string, key func(row *T) string, secondary ...Index[T]) *Table[T] {
	if _, ok := any(new(T)).(Row); !ok {
		panic(fmt.Sprintf("table %s: *%T does not implement Row", name, *new(T)))
	}
	return &Table[T]{name: name, id: idForName(name), key: key, secondary: secondary}
}

// Derive makes the table call derive for each row that is inserted or restored, before it is indexed or visible. derive sets fields
// that follow from the stored ones and are not encoded. Call it in the table's declaration.
func (t *Table[T]) Derive(derive func(row *T)) *Table[T] {
	t.derive = derive
	return t
}

// One adapts a single-key function for Index.Keys. A row with an empty key is not indexed.
func One[T any](key func(row *T) string) func(row *T) []string {
	return func(row *T) []string {
		if k := key(row); k != "" {
			return []string{k}
		}
		return nil
	}
}

// Key joins parts into a compound key. No key is a prefix of another with the same number of parts, and keys sort by their parts.
// Parts must not contain NUL.
func Key(parts ...string) string {
	if len(parts) == 1 {
		return parts[0] + "\x00"
	}
	n := 0
	for _, p := range parts {
		n += len(p) + 1
	}
	var b strings.Builder
	b.Grow(n)
	for _, p := range parts {
		b.WriteString(p)
		b.WriteByte(0)
	}
	return b.String()
}

// FoldKey is Key for case-insensitive names. It lowercases names in place.
func FoldKey(names ...string) string {
	for i, name := range names {
		names[i] = strings.ToLower(name)
	}
	return Key(names...)
}

// Name returns the table's name.
func (t *Table[T]) Name() string { return t.name }

func (t *Table[T]) newRow() Row { return any(new(T)).(Row) }

// check returns an error for a row that Insert would panic on.
func (t *Table[T]) check(row Row) error {
	if t.key(any(row).(*T)) == "" {
		return errors.New("row has no key")
	}
	return nil
}

// load inserts a row from a snapshot without touching the table's index.
func (t *Table[T]) load(tx *Tx, row Row) error {
	if err := t.check(row); err != nil {
		return err
	}
	t.put(tx, any(row).(*T), t.replace)
	return nil
}

// walk visits the rows of the table's primary tree in key order, until visit returns false.
func (t *Table[T]) walk(root *node, visit func(row any) bool) { root.walk(visit) }

func (t *Table[T]) tableID() int { return t.id }

func (t *Table[T]) indexNames() []string {
	names := []string{"id"}
	for _, x := range t.secondary {
		names = append(names, x.Name)
	}
	return names
}

// slot returns the position of the table's primary tree among the roots. The secondary trees follow it in order.
func (t *Table[T]) slot(tx *Tx) int {
	if t.id < len(tx.db.slots) {
		if slot := tx.db.slots[t.id]; slot >= 0 {
			return slot
		}
	}
	panic(fmt.Sprintf("state: unknown table %q", t.name))
}

// indexSlot returns the position of the named index among the roots, and whether the index is unique.
func (t *Table[T]) indexSlot(tx *Tx, index string) (slot int, unique bool) {
	slot = t.slot(tx)
	if index == "id" {
		return slot, true
	}
	for i := range t.secondary {
		if t.secondary[i].Name == index {
			return slot + 1 + i, t.secondary[i].Unique
		}
	}
	panic(fmt.Sprintf("state: table %s has no index %q", t.name, index))
}

// tableIDs assigns each table name a small integer for the life of the process, so that a Tx finds a table's trees without a map
// lookup.
var tableIDs = struct {
	sync.Mutex
	byName map[string]int
}{byName: map[string]int{}}

func idForName(name string) int {
	tableIDs.Lock()
	defer tableIDs.Unlock()
	n, ok := tableIDs.byName[name]
	if !ok {
		n = len(tableIDs.byName)
		tableIDs.byName[name] = n
	}
	return n
}
