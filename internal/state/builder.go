package state

import "io"

// A Builder creates a snapshot from a single transaction on an empty state.
type Builder struct {
	Tables []AnyTable
	// Streamed lists those of Tables whose rows go straight to the snapshot and take no memory. The transaction can insert
	// and replace such rows, but cannot read or delete them.
	Streamed []AnyTable
	Index    uint64 // log index of the transaction
}

// Build runs fill, writes the resulting snapshot to w and returns its size in bytes.
func (b Builder) Build(w io.Writer, fill func(*Tx) error) (int64, error) {
	db, err := Open(b.Tables...)
	if err != nil {
		return 0, err
	}
	out, tx := newEncoder(w), db.Write(b.Index)
	defer tx.Abort()
	tx.edit.streamed = map[int]rowWriter{}
	for _, t := range b.Streamed {
		tx.edit.streamed[t.tableID()] = out.table(t)
	}
	if err := fill(tx); err != nil {
		return 0, err
	}
	tx.Commit()
	return out.finish(db.Snapshot())
}
