package kv_test

import (
	"bytes"
	"fmt"
	"testing"

	"lictor/internal/quota"
	"lictor/internal/state"
	"lictor/internal/test/kit/liveheap"
	"lictor/kv"
	"lictor/kv/revision"
)

// Readers see the deleted keys until the commit, so all that the transaction holds comes on top of them.
func TestRecursiveDeleteNeedsLessMemoryThanHalfOfItsKeys(t *testing.T) {
	db := newLog(t).DB()
	empty := liveheap.Bytes()
	tx := db.Write(1)
	for i := range 30_000 {
		kv.Set(tx, &kv.Entry{Key: fmt.Sprintf("jobs/%06d/status", i), Value: make([]byte, 64)})
	}
	tx.Commit()
	filled := liveheap.Bytes()
	tx = db.Write(2)
	defer tx.Abort()
	kv.RemoveTree(tx, "jobs/")
	if keys, grown := filled-empty, liveheap.Bytes()-filled; grown > keys/2 {
		t.Errorf("deleting %d KiB of keys takes %d KiB", keys>>10, grown>>10)
	}
}

// Release 0.3.0 pins and removes one key after the other. Servers of both releases must reach the same state.
func TestRemoveTreeEqualsRemovingEachKey(t *testing.T) {
	stateAfter := func(remove func(tx *state.Tx)) []byte {
		db := newLog(t).DB()
		tx := db.Write(1)
		quota.Keys.Accounts.Insert(tx, &quota.Account{Quota: "q", Prefix: "app/1"})
		(&revision.Setting{Prefix: "app/12", MaxRevisions: 3, MaxAge: "1h", MaxBytes: 4 << 10}).Enable(tx, 1)
		revision.StartUndo(tx, 1)
		for i := range 2000 {
			tx.Advance(uint64(i + 2))
			kv.Acquire(tx, &kv.Entry{Key: fmt.Sprint("app/", i), Value: make([]byte, i%3), Session: fmt.Sprint(i % 2), TTL: "1m"})
		}
		tx.Commit()
		tx = db.Write(5000)
		remove(tx)
		tx.Commit()
		var snapshot bytes.Buffer
		if _, err := db.Snapshot().WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(&snapshot, kv.HeldBy(db.Read(), "1"))
		return snapshot.Bytes()
	}
	for _, prefix := range []string{"", "app/1", "app/123", "app/1234", "app/12345"} {
		want := stateAfter(func(tx *state.Tx) {
			for e := range kv.Entries.Prefix(tx, "id", prefix) {
				revision.Pin(tx, e.Key, e.InitialRevision())
				kv.Remove(tx, e.Key)
			}
			new(revision.TreeHold).Finish(tx, prefix)
		})
		if got := stateAfter(func(tx *state.Tx) { kv.RemoveTree(tx, prefix) }); !bytes.Equal(got, want) {
			t.Errorf("prefix %q: the states differ", prefix)
		}
	}
}
