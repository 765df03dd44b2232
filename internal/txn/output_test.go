package txn_test

import (
	"fmt"
	"slices"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/txn"
	"lictor/kv"
)

func TestApplyDoesNotReadTrees(t *testing.T) {
	tx := newService(t).Log.DB().Write(20)
	defer tx.Abort()
	for i := range 1000 {
		kv.Set(tx, &kv.Entry{Key: fmt.Sprint("tree/", i)})
	}
	cmd := &txn.Apply{Ops: parse(t, `[{"KV":{"Verb":"get-tree","Key":"tree/"}},{"KV":{"Verb":"delete","Key":"other"}}]`)}
	allocations := testing.AllocsPerRun(1, func() {
		if _, err := cmd.Apply(tx); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > 100 {
		t.Errorf("applying a get-tree of 1,000 keys takes %.0f allocations", allocations)
	}
}

func TestGetTreeSeesOnlyEarlierOperations(t *testing.T) {
	ops := parse(t, `[{"KV":{"Verb":"get-tree","Key":"k"}},{"KV":{"Verb":"set","Key":"k2"}},{"KV":{"Verb":"get-tree","Key":"k"}},
		{"KV":{"Verb":"delete-tree","Key":"k"}},{"KV":{"Verb":"get-tree","Key":"k"}},{"KV":{"Verb":"set","Key":"k3"}}]`)
	response, err := newService(t).Write(t.Context(), acl.AllowAll(), &ops)
	if err != nil {
		t.Fatal(err)
	}
	var keys []string
	for _, r := range response.Results {
		keys = append(keys, r.KV.Key)
	}
	if want := []string{"k", "k2", "k", "k2", "k3"}; !slices.Equal(keys, want) {
		t.Errorf("got %v, want %v", keys, want)
	}
}
