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

// BenchmarkLowerLimit measures one log entry that removes 80,000 of 100,000 revisions.
func BenchmarkLowerLimit(b *testing.B) {
	db, err := state.Open(kv.Tables()...)
	if err != nil {
		b.Fatal(err)
	}
	tx := db.Write(1)
	(&revision.Setting{MaxRevisions: 20, MaxAge: "1h", MaxBytes: 1 << 30}).Enable(tx, 1)
	revision.StartUndo(tx, 1)
	kv.StartBounds(tx)
	for i := range uint64(100_000) {
		tx.Advance(2 + i/100)
		tx.SetOrigin(state.Origin{Time: 1e18 + int64(i/100)*1e6})
		kv.Set(tx, &kv.Entry{Key: fmt.Sprint("app/", i%10_000), Flags: i})
	}
	tx.Commit()
	for name, lower := range map[string]revision.Setting{
		"MaxRevisions": {MaxRevisions: 2, MaxAge: "1h", MaxBytes: 1 << 30},
		"MaxBytes":     {MaxRevisions: 20, MaxAge: "1h", MaxBytes: 1024},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				tx := db.Write(2000)
				lower.Enable(tx, 2)
				tx.Abort()
			}
		})
	}
}

// BenchmarkWriteWithLongHistory measures a write to a key that has the most revisions.
func BenchmarkWriteWithLongHistory(b *testing.B) {
	db, err := state.Open(kv.Tables()...)
	if err != nil {
		b.Fatal(err)
	}
	tx := db.Write(1)
	defer tx.Abort()
	(&revision.Setting{MaxRevisions: maxRevisions, MaxAge: "1h", MaxBytes: 1 << 30}).Enable(tx, 1)
	revision.StartUndo(tx, 1)
	kv.StartBounds(tx)
	write := func() {
		tx.Advance(tx.Index() + 1)
		kv.Set(tx, &kv.Entry{Key: "app/key", Flags: tx.Index()})
	}
	for range maxRevisions {
		write()
	}
	for b.Loop() {
		write()
	}
}
