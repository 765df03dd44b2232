package raftstore

import (
	"testing"

	"github.com/hashicorp/raft"

	aclstore "lictor/internal/acl/store"
	"lictor/internal/state"
	"lictor/raftstore/storage"
)

func TestPreviewFollowsTheLog(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	schema := NewSchema(nil)
	db, err := state.Open(schema.Tables...)
	check(err)
	store, err := storage.Open(&storage.Config{})
	check(err)
	n := &Node{db: db, store: store, codec: NewCodec(schema.Commands)}
	preview := n.NewPreview(aclstore.CopyTables, func(*Command) bool { return true })
	appendEntry := func(index, term uint64, cmd state.Command) {
		data, err := n.codec.Encode(cmd)
		check(err)
		check(store.Logs.StoreLog(&raft.Log{Index: index, Term: term, Data: data}))
	}
	expectPolicy := func(want bool, when string) {
		t.Helper()
		tx, err := preview.Read(t.Context())
		check(err)
		if got := aclstore.Policies.Get(tx, "p") != nil; got != want {
			t.Errorf("%s: the policy exists: %v", when, got)
		}
	}

	expectPolicy(false, "with an empty log")
	appendEntry(1, 1, &aclstore.SetPolicy{Policy: aclstore.Policy{ID: "p", Name: "p"}})
	expectPolicy(true, "after its creation")
	appendEntry(2, 1, &aclstore.DeletePolicy{ID: "p"})
	expectPolicy(false, "after its deletion")
	check(store.Logs.DeleteRange(2, 2))
	appendEntry(2, 2, &aclstore.DeletePolicy{ID: "other"})
	expectPolicy(true, "after a new leader replaced the deletion")
	if !db.IsEmpty() {
		t.Error("the preview changed the server's state")
	}

	store.Discarded = storage.Position{Term: 2, Index: 9}
	if _, err := preview.Read(t.Context()); err == nil {
		t.Error("no error although a resync has discarded later entries")
	}
	store.Discarded = storage.Position{}
	check(store.Logs.StoreLog(&raft.Log{Index: 3, Term: 2, Data: []byte{255}}))
	if _, err := preview.Read(t.Context()); err == nil {
		t.Error("no error for an unknown command, which may be a revocation")
	}
}
