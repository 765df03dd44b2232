package state

import (
	"bytes"
	"errors"
	"fmt"
	"io"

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

// A Snapshot is the state of one moment. It costs nothing to take and holds up nobody.
type Snapshot struct {
	db    *DB
	roots []*node
}

// Snapshot takes the state of this moment.
func (db *DB) Snapshot() *Snapshot {
	return &Snapshot{db: db, roots: *db.live.Load().roots.Load()}
}

// WriteTo streams the snapshot, in memory that does not grow with its size.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	return newEncoder(w).finish(s)
}

// ErrDamaged tells that a snapshot is not one, or is not whole.
var ErrDamaged = errors.New("snapshot is corrupt")

// Restore replaces the whole state by that of the stream and wakes every watcher. If it fails nothing has changed.
func (db *DB) Restore(r io.Reader) error {
	tx := &Tx{db: db, edit: newEdit(&db.owners)}
	tx.edit.start(db.empty())
	if err := db.load(tx, msgp.NewReaderSize(r, 256<<10)); err != nil {
		return err
	}
	var applied uint64
	tx.still(indexes.slot(tx)).walk(func(row any) bool {
		applied = max(applied, row.(*indexRow).Index)
		return true
	})
	g := newGeneration(tx.edit.roots())
	db.writer.Lock()
	defer db.writer.Unlock()
	db.showing.Lock()
	defer db.showing.Unlock()
	old := db.live.Swap(g)
	db.applied = applied
	db.resetJournals()
	close(old.abandoned)
	return nil
}

// Stamp writes into a snapshot that it is restored at a log index, which Tx.Floor tells from then on. Tables of own, each of
// one row, which tell of the cluster rather than of what it keeps, are then as now has them: without a row there, the row is
// an empty one. It returns how long the snapshot is then, in bytes. The snapshot must be one that Verify accepts.
func Stamp(snapshot io.WriteSeeker, index uint64, now *Tx, own ...AnyTable) (int64, error) {
	const end = 1 // bytes of the empty name
	if _, err := snapshot.Seek(-end, io.SeekEnd); err != nil {
		return 0, err
	}
	rows, err := (&indexRow{restoredIndex, index}).MarshalMsg(msgp.AppendString(nil, indexes.Name()))
	if err != nil {
		return 0, err
	}
	for _, t := range own { // of two rows with the same key the last one counts
		row := t.newRow()
		now.still(now.db.slots[t.identity()]).walk(func(r any) bool { row = r.(Row); return false })
		if rows, err = row.MarshalMsg(msgp.AppendString(rows, t.Name())); err != nil {
			return 0, fmt.Errorf("encode the row of %s: %w", t.Name(), err)
		}
	}
	if _, err := snapshot.Write(msgp.AppendString(rows, "")); err != nil {
		return 0, err
	}
	return snapshot.Seek(0, io.SeekCurrent)
}

// Verify reads a snapshot to its end and tells whether Restore would accept it for these tables.
func Verify(r io.Reader, tables ...AnyTable) error {
	return VerifyRows(r, func(Row) {}, tables...)
}

// VerifyRows is like Verify, and also passes each row to visit.
func VerifyRows(r io.Reader, visit func(Row), tables ...AnyTable) error {
	return scan(msgp.NewReaderSize(r, 256<<10), append([]AnyTable{indexes}, tables...), func(t AnyTable, row Row) error {
		visit(row)
		return t.check(row)
	})
}

func (db *DB) load(tx *Tx, in *msgp.Reader) error {
	return scan(in, db.tables, func(t AnyTable, row Row) error { return t.load(tx, row) })
}

// maxName bounds the names of tables, in bytes.
const maxName = 1 << 10

// scan reads a snapshot and visits its rows.
func scan(in *msgp.Reader, known []AnyTable, visit func(AnyTable, Row) error) error {
	in.SetMaxStringLength(maxName)
	if magic, err := in.ReadString(); err != nil || magic != snapshotMagic {
		return fmt.Errorf("%w: missing Lictor snapshot header", ErrDamaged)
	}
	if v, err := in.ReadUint(); err != nil || v != snapshotVersion {
		return fmt.Errorf("%w: unsupported version %d, this server reads version %d", ErrDamaged, v, snapshotVersion)
	}
	tables := map[string]AnyTable{}
	for _, t := range known {
		tables[t.Name()] = t
	}
	var raw bytes.Buffer
	for {
		name, err := in.ReadString()
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		if name == "" {
			return atEnd(in)
		}
		t := tables[name]
		if t == nil {
			return fmt.Errorf("%w: unknown table %q; a newer Lictor version may have saved it", ErrDamaged, name)
		}
		row, err := readRow(in, t, &raw)
		if err == nil {
			err = visit(t, row)
		}
		if err != nil {
			return fmt.Errorf("%w: table %s: %w", ErrDamaged, name, err)
		}
	}
}

// atEnd refuses what comes behind the end.
func atEnd(in *msgp.Reader) error {
	if _, err := in.R.Peek(1); !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: trailing data after the end marker", ErrDamaged)
	}
	return nil
}

// readRow reads one row. What it takes of memory grows with what has arrived, not with the lengths that the stream
// claims; after that all lengths are known to be true.
func readRow(in *msgp.Reader, t AnyTable, raw *bytes.Buffer) (Row, error) {
	raw.Reset()
	if _, err := in.CopyNext(raw); err != nil {
		return nil, err
	}
	row := t.newRow()
	_, err := row.UnmarshalMsg(raw.Bytes())
	return row, err
}
