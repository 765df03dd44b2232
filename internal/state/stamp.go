package state

import (
	"io"
	"iter"

	"github.com/tinylib/msgp/msgp"
)

// StampIndex sets a named index in a snapshot, and returns the snapshot's new size. Every release keeps an index that it does not know.
func StampIndex(snapshot io.WriteSeeker, name string, index uint64) (int64, error) {
	if _, err := snapshot.Seek(-1, io.SeekEnd); err != nil { // overwrite the end marker
		return 0, err
	}
	row, err := (&indexRow{name, index}).MarshalMsg(msgp.AppendString(nil, indexes.Name()))
	if err != nil {
		return 0, err
	}
	if _, err := snapshot.Write(msgp.AppendString(row, "")); err != nil {
		return 0, err
	}
	return snapshot.Seek(0, io.SeekCurrent)
}

// IndexName returns the name of the index in a row of a snapshot, or "" for a row of another table.
func IndexName(row Row) string {
	if r, ok := row.(*indexRow); ok {
		return r.Name
	}
	return ""
}

// Indexes yields the committed indexes whose names start with prefix.
func (tx *Tx) Indexes(prefix string) iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for r := range indexes.Prefix(tx, "id", prefix) {
			if !yield(r.Name, r.Index) {
				return
			}
		}
	}
}
