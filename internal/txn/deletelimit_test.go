package txn_test

import (
	"testing"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/kv"
)

func TestTreesOfOneTransactionShareTheDeleteLimit(t *testing.T) {
	s := newService(t) // has the keys k and l
	s.Deletes = kv.NewDeleteLimiter(s.Log.DB(), 1)
	both := parse(t, `[{"KV": {"Verb": "delete-tree", "Key": "k"}}, {"KV": {"Verb": "delete-tree", "Key": "l"}}]`)
	before := s.Log.DB().Applied()
	if _, err := s.Write(t.Context(), acl.AllowAll(), &both); rpc.CodeOf(err) != rpc.Invalid || s.Log.DB().Applied() != before {
		t.Fatalf("got %v, want a refusal without a log entry", err)
	}
	for i := range both {
		response, err := s.Write(t.Context(), acl.AllowAll(), new(both[i:i+1]))
		if err != nil || len(response.Removals) != 1 || response.Removals[0].Count != 1 {
			t.Errorf("operation %d alone: %+v, %v", i, response, err)
		}
	}
}
