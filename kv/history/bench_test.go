package history

import (
	"fmt"
	"testing"

	"lictor/internal/state"
	"lictor/kv"
	"lictor/kv/revision"
)

// BenchmarkRecursiveDelete measures the one log entry that deletes 20,000 keys under history. No other write is applied meanwhile.
func BenchmarkRecursiveDelete(b *testing.B) {
	db, err := state.Open(kv.Tables()...)
	if err != nil {
		b.Fatal(err)
	}
	tx := db.Write(1)
	(&revision.Setting{MaxRevisions: 20, MaxAge: "1h", MaxBytes: 2 << 20}).Enable(tx, 1)
	revision.StartUndo(tx, 1)
	kv.StartBounds(tx)
	for i := range 20_000 {
		kv.Set(tx, &kv.Entry{Key: fmt.Sprint("app/", i), Value: make([]byte, 200)})
	}
	tx.Commit()
	for b.Loop() {
		tx := db.Write(2)
		kv.RemoveTree(tx, "")
		tx.Abort()
	}
}
