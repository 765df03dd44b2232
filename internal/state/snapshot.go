package state

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"

	"github.com/tinylib/msgp/msgp"
)

// A snapshot is a stream of MessagePack:
//
//	+--------+---------+     +------------+-----------+     +------------+
//	| magic  | version | ... | table name | row (map) | ... | "" the end |
//	| string | uint    |     | string     |           |     |            |
//	+--------+---------+     +------------+-----------+     +------------+
//
// WriteTo writes the rows table by table, in the order of the tables' list. A reader accepts any order, and keeps the last
// row of a key. It skips unknown fields and rejects unknown tables. The keys of maps in rows are sorted: see canonical.go.
const (
	snapshotMagic   = "lictor-state"
	snapshotVersion = 1
)

// A Snapshot is a point-in-time view of a DB. It copies nothing and does not block writers.
type Snapshot struct {
	db    *DB
	roots []*node
}

// Snapshot returns a view of the current state.
func (db *DB) Snapshot() *Snapshot {
	return &Snapshot{db: db, roots: *db.live.Load().roots.Load()}
}

// WriteTo streams the snapshot to w. Its memory use does not depend on the number of rows.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	return newEncoder(w).finish(s)
}

// ErrCorrupt means that a snapshot is invalid or truncated.
var ErrCorrupt = errors.New("snapshot is corrupt")

// Restore replaces the whole state with the snapshot in r and wakes every watcher. On error, the state is unchanged.
func (db *DB) Restore(r io.Reader) error {
	tx := &Tx{db: db, edit: newEdit(&db.lastOwner)}
	tx.edit.start(db.emptyRoots())
	if err := db.load(tx, msgp.NewReaderSize(r, 256<<10)); err != nil {
		return err
	}
	var applied uint64
	tx.frozenRoot(indexes.slot(tx)).walk(func(row any) bool {
		applied = max(applied, row.(*indexRow).Index)
		return true
	})
	g := newGeneration(tx.edit.roots())
	db.writeMu.Lock()
	defer db.writeMu.Unlock()
	db.publishMu.Lock()
	defer db.publishMu.Unlock()
	old := db.live.Swap(g)
	db.applied = applied
	db.resetJournals()
	close(old.abandoned)
	return nil
}

// Stamp records in a snapshot that it is being restored at index, which Tx.Floor returns after the restore. It returns the
// snapshot's new size in bytes. The snapshot must pass Verify.
//
// The preserved tables have a single row that describes the cluster itself. Each gets its row from current, or an empty row if
// current has none.
func Stamp(snapshot io.WriteSeeker, index uint64, current *Tx, preserved ...AnyTable) (int64, error) {
	const endMarkerSize = 1 // size of the end marker in bytes
	if _, err := snapshot.Seek(-endMarkerSize, io.SeekEnd); err != nil {
		return 0, err
	}
	rows, err := (&indexRow{restoredIndex, index}).MarshalMsg(msgp.AppendString(nil, indexes.Name()))
	if err != nil {
		return 0, err
	}
	for _, t := range preserved { // Restore keeps the last row with a given key.
		row := t.newRow()
		t.walk(current.frozenRoot(current.db.slots[t.tableID()]), func(r any) bool { row = r.(Row); return false })
		if rows, err = row.MarshalMsg(msgp.AppendString(rows, t.Name())); err != nil {
			return 0, fmt.Errorf("encode the row of %s: %w", t.Name(), err)
		}
	}
	if _, err := snapshot.Write(msgp.AppendString(rows, "")); err != nil {
		return 0, err
	}
	return snapshot.Seek(0, io.SeekCurrent)
}

// Verify reads a whole snapshot and returns an error if Restore would reject it for these tables.
func Verify(r io.Reader, tables ...AnyTable) error {
	return VerifyRows(r, func(Row) {}, tables...)
}

// VerifyRows is like Verify, and also passes each row to visit, which must copy a row to retain it. Rows are reused, because their
// garbage would make a server collect its whole heap several times.
func VerifyRows(r io.Reader, visit func(Row), tables ...AnyTable) error {
	rows := map[int]Row{} // by table ID
	reusedRow := func(t AnyTable) Row {
		if rows[t.tableID()] == nil {
			rows[t.tableID()] = t.newRow()
		}
		row := rows[t.tableID()]
		reflect.ValueOf(row).Elem().SetZero()
		return row
	}
	return scan(msgp.NewReaderSize(r, 256<<10), append([]AnyTable{indexes}, tables...), reusedRow, func(t AnyTable, row Row) error {
		visit(row)
		return t.check(row)
	})
}

func (db *DB) load(tx *Tx, in *msgp.Reader) error {
	return scan(in, db.tables, AnyTable.newRow, func(t AnyTable, row Row) error { return t.load(tx, row) })
}

// maxNameLen is the maximum length of a table name, in bytes.
const maxNameLen = 1 << 10

// scan reads a snapshot and visits its rows. It decodes each into the result of emptyRow.
func scan(in *msgp.Reader, known []AnyTable, emptyRow func(AnyTable) Row, visit func(AnyTable, Row) error) error {
	in.SetMaxStringLength(maxNameLen)
	if magic, err := in.ReadString(); err != nil || magic != snapshotMagic {
		return fmt.Errorf("%w: missing Lictor snapshot header", ErrCorrupt)
	}
	if v, err := in.ReadUint(); err != nil || v != snapshotVersion {
		return fmt.Errorf("%w: unsupported version %d, this server reads version %d", ErrCorrupt, v, snapshotVersion)
	}
	tables := map[string]AnyTable{}
	for _, t := range known {
		tables[t.Name()] = t
	}
	var raw bytes.Buffer
	nameBuffer := make([]byte, maxNameLen)
	for {
		name, err := in.ReadStringAsBytes(nameBuffer)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		if len(name) == 0 {
			return expectEOF(in)
		}
		t := tables[string(name)]
		if t == nil {
			return fmt.Errorf("%w: unknown table %q; a newer Lictor version may have saved it", ErrCorrupt, name)
		}
		row := emptyRow(t)
		err = readRow(in, row, &raw)
		if err == nil {
			err = visit(t, row)
		}
		if err != nil {
			return fmt.Errorf("%w: table %s: %w", ErrCorrupt, name, err)
		}
	}
}

// expectEOF returns an error if data follows the end marker.
func expectEOF(in *msgp.Reader) error {
	if _, err := in.R.Peek(1); !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: trailing data after the end marker", ErrCorrupt)
	}
	return nil
}

// readRow reads one row. It buffers the raw bytes before decoding, so that a corrupt length cannot allocate more memory than the
// stream contains.
func readRow(in *msgp.Reader, row Row, raw *bytes.Buffer) error {
	raw.Reset()
	if _, err := in.CopyNext(raw); err != nil {
		return err
	}
	_, err := row.UnmarshalMsg(raw.Bytes())
	return err
}
