package state

import (
	"io"
	"iter"
	"maps"
)

// A restore normally raises the index of every result to Floor, because clients may have seen a state that it replaced.
// A continued restore replaces a state that no client has seen with an import of the cluster that they have been using. Each
// result keeps the index that it had there, so a blocking query wakes only if it missed a change.
const (
	importedIndex  = "imported"  // the last log index of the imported cluster
	continuedIndex = "continued" // equals restoredIndex if the last restore was a continued one
)

// MarkImported records that the transaction imports another cluster's state as of Index.
func (tx *Tx) MarkImported() { tx.Touch(importedIndex) }

// TouchAt is Touch for an import, which supplies the index. It must not be below the index of the last change.
func (tx *Tx) TouchAt(name string, index uint64) { tx.writing().touched[name] = index }

// Touched yields the names of the indexes that a writing Tx has moved. The caller may move indexes meanwhile; a new
// name may or may not be yielded.
func (tx *Tx) Touched() iter.Seq[string] { return maps.Keys(tx.writing().touched) }

// StampContinued marks the restore that Stamp has recorded at index as a continued one. It returns the snapshot's new size.
func StampContinued(snapshot io.WriteSeeker, index uint64) (int64, error) {
	return StampIndex(snapshot, continuedIndex, index)
}

// PrecedesImport reports whether the last restore was a continued one, and index is one of the imported cluster.
func (tx *Tx) PrecedesImport(index uint64) bool {
	return tx.Restored() > tx.Floor() && index <= tx.Unwatched().Changed(importedIndex)
}
