package verify

import (
	"context"
	"errors"
	"maps"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/state"
	"lictor/kv"
)

func TestNormalizationIgnoresOnlyEmptyCollections(t *testing.T) {
	type object = map[string]any
	seen := map[string]int{}
	for class, values := range [][]any{
		{object{}, object{"A": nil}, object{"A": []any{}}, object{"A": object{}}, object{"A": []byte{}}, object{"A": object{"B": nil}}},
		{object{"A": ""}}, {object{"B": ""}}, {object{"A": 0}}, {object{"A": false}}, {object{"A": []byte{0}}},
		{object{"A": []any{nil}}}, {object{"A": []any{nil, 1}}}, {object{"A": []any{1, nil}}},
		{object{"A": []any{[]any{1}, 2}}}, {object{"A": []any{[]any{1, 2}}}}, {object{"A": object{"A": ""}}},
	} {
		for i, v := range values {
			encoded, err := msgp.AppendIntf(nil, v)
			if err != nil {
				t.Fatal(err)
			}
			out, rest, err := appendNormalized(nil, encoded)
			if err != nil || len(rest) > 0 {
				t.Fatalf("%v: %d bytes left, error %v", v, len(rest), err)
			}
			if other, ok := seen[string(out)]; ok != (i > 0) || ok && other != class {
				t.Errorf("%v of class %d is normalized to %x", v, class, out)
			}
			seen[string(out)] = class
		}
	}
}

func TestHashCoversDataButNotQueryIndexes(t *testing.T) {
	db, err := state.Open(kv.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	hashAfter := func(change func(*state.Tx)) map[string]string {
		tx := db.Write(db.Applied() + 1)
		change(tx)
		tx.Commit()
		tables, err := HashTables(t.Context(), db.Snapshot())
		if err != nil {
			t.Fatal(err)
		}
		return tables
	}
	first := hashAfter(func(tx *state.Tx) { kv.Entries.Insert(tx, &kv.Entry{Key: "a", Value: []byte("1")}) })
	if got := hashAfter(func(tx *state.Tx) { tx.Touch("new-index") }); !maps.Equal(got, first) {
		t.Errorf("a query index changed the hashes from %v to %v", first, got)
	}
	if got := hashAfter(func(tx *state.Tx) { kv.Entries.Insert(tx, &kv.Entry{Key: "a", Value: []byte("2")}) }); got["kvs"] == first["kvs"] {
		t.Error("a new value did not change the hash")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := HashTables(ctx, db.Snapshot()); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled hashing returned %v", err)
	}
}
