package history

import (
	"context"
	"strings"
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

func TestTooLargeChangeOfASettingIsMadeInParts(t *testing.T) {
	type step struct {
		request   revision.Setting
		refusal   string
		revisions int // that are left
	}
	// The keys are app/0 to app/19, each with three revisions. Eleven of them begin with app/1.
	for name, c := range map[string]struct {
		limit int
		steps []step
	}{
		"new prefix": {30, []step{
			{setting("app/1", 0, "", 0), `Cannot move 33 revisions to the new prefix "app/1" at once: the limit is 30`, 60},
			{setting("app/10", 0, "", 0), "", 60},
			{setting("app/1", 0, "", 0), "", 60},
			{setting("app/1", 2, "", 0), "", 50},
		}},
		"lower MaxRevisions": {19, []step{
			{setting("app/", 3, "", 0), "", 60},
			{setting("app/", 2, "", 0), "Cannot lower MaxRevisions to 2 for 20 keys at once: the limit is 19", 60},
			{setting("app/2", 2, "", 0), "", 59},
			{setting("app/", 2, "", 0), "", 40},
		}},
		"lower MaxBytes first": {4, []step{
			{setting("app/", 2, "", 1024), "Cannot lower MaxRevisions", 60},
			{setting("app/", 0, "", 1024), "", 3},
			{setting("app/", 2, "", 0), "", 3},
		}},
	} {
		r := largeHistory(t, 20, 3)
		s := &Service{Log: &countingLog{replica: r, maxEntries: 100}, Deletes: kv.NewDeleteLimiter(r.DB(), 2*c.limit),
			RequireFeature: func(context.Context, string) error { return nil }}
		for _, step := range c.steps {
			index := r.index
			_, err := s.Enable(t.Context(), acl.AllowAll(), &step.request)
			refused := rpc.CodeOf(err) == rpc.Invalid && strings.Contains(err.Error(), step.refusal) && r.index == index
			if (step.refusal == "" && err != nil) || (step.refusal != "" && !refused) {
				t.Fatalf("%s: %+v: got %v after %d entries, want the refusal %q", name, step.request, err, r.index-index, step.refusal)
			}
			if left := revision.Count(r.DB().Read(), ""); left != step.revisions {
				t.Fatalf("%s: %+v: %d revisions are left, want %d", name, step.request, left, step.revisions)
			}
		}
	}
}
