package history

import (
	"testing"
	"testing/synctest"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/kv"
	"lictor/kv/revision"
)

func TestTooManyRevisionsAreRemovedInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t)
		enable := enabler(t, r)
		enable(setting("a/", 0, "", 0))
		enable(setting("a/own/", 0, "", 0))
		for _, key := range []string{"a/1/x", "a/2/x", "a/2/y", "a/own/x"} {
			r.apply(put(key, "value"))
		}
		s := &Service{Log: slowLog{r}, Deletes: kv.NewDeleteLimiter(r.DB(), 4)} // two revisions
		expect := func(step string, err error, refused bool, revisions int) {
			t.Helper()
			wrongResult := refused != (err != nil) || (refused && rpc.CodeOf(err) != rpc.Invalid)
			if left := revision.Count(r.DB().Read(), ""); wrongResult || left != revisions {
				t.Fatalf("%s: %v, and %d revisions are left, want %d", step, err, left, revisions)
			}
		}
		_, err := s.Purge(t.Context(), acl.AllowAll(), &Purge{Key: "a/", Recurse: true})
		expect("purge everything", err, true, 4)
		_, err = s.Disable(t.Context(), acl.AllowAll(), &Disable{Prefix: "a/"})
		expect("disable", err, true, 4)
		_, err = s.Purge(t.Context(), acl.AllowAll(), &Purge{Key: "a/1/", Recurse: true})
		expect("purge a part", err, false, 3)
		_, err = s.Disable(t.Context(), acl.AllowAll(), &Disable{Prefix: "a/"})
		expect("disable after that", err, false, 1)
	})
}
