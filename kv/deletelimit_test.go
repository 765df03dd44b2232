package kv_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/test/kit/tier"
	"lictor/kv"
	"lictor/kv/revision"
)

// logWithFolders returns a log that has this many keys under each prefix, and KV history for the prefixes in history.
func logWithFolders(t *testing.T, folders map[string]int, history ...string) *state.Local {
	log := newLog(t)
	tx := log.DB().Write(1)
	for prefix, keys := range folders {
		for i := range keys {
			kv.Set(tx, &kv.Entry{Key: fmt.Sprint(prefix, i)})
		}
	}
	for _, prefix := range history {
		(&revision.Setting{Prefix: prefix, MaxRevisions: 2, MaxAge: "1h", MaxBytes: 1 << 20}).Enable(tx, 1)
	}
	tx.Commit()
	return log
}

func TestSizeOfRecursiveDeletes(t *testing.T) {
	folders := map[string]int{"plain/a/": 100, "plain/b/": 1, "old/a/": 20, "old/b/": 1, "mixed/old/inner/": 16, "mixed/plain/": 20, "mixed2/": 1}
	limiter := kv.NewDeleteLimiter(logWithFolders(t, folders, "old/", "mixed/old/", "mixed/old/inner/").DB(), 100)
	for prefixes, refusal := range map[string]string{
		"missing/":                     "",
		"plain/a/":                     "",
		"plain/":                       "Cannot delete 101 keys at once: the limit is 100. Delete longer prefixes",
		"plain/a/ plain/b/":            "Cannot delete 101 keys at once",
		"plain/a/1 plain/a/ plain/a/":  "",
		"old/a/":                       "",
		"old/":                         "Cannot delete 21 keys at once: the limit is 100, but 21 keys with KV history count as 5 each",
		"mixed/":                       "",
		"mixed":                        "Cannot delete 37 keys at once: the limit is 100, but 16 keys with",
		"mixed/old/inner/ mixed/plain": "",
	} {
		done, err := limiter.AdmitTrees(t.Context(), acl.AllowAll(), strings.Fields(prefixes)...)
		switch {
		case err == nil && refusal == "":
			done()
		case err == nil:
			done()
			t.Errorf("%s: admitted, want %q", prefixes, refusal)
		case refusal == "" || rpc.CodeOf(err) != rpc.Invalid || !strings.HasPrefix(err.Error(), refusal):
			t.Errorf("%s: got %v, want %q", prefixes, err, refusal)
		}
	}
}

// A delete releases earlier holds only if it is held itself, and its prefix then exceeds the hold limit of 256 MiB.
func TestOnlyReleasedRevisionsCountTowardsADelete(t *testing.T) {
	for name, c := range map[string]struct {
		heldMiB, newMiB int // for each of 32 deleted keys, and for one new key
		prefix, refusal string
	}{
		"far below the hold limit":    {0, 0, "app/", ""},
		"just below the hold limit":   {7, 0, "app/", ""},
		"reaching the hold limit":     {7, 32, "app/", "64 held revisions"},
		"above the hold limit":        {9, 0, "app/", "64 held revisions"},
		"a longer prefix":             {9, 0, "app/n", ""},
		"too far above it to be held": {17, 0, "app/", ""},
	} {
		db := logWithFolders(t, nil, "app/").DB()
		tx, value := db.Write(2), make([]byte, c.heldMiB<<20)
		revision.StartUndo(tx, 1)
		revision.StartBounds(tx)
		for i := range 32 {
			kv.Entries.Insert(tx, &kv.Entry{Key: fmt.Sprint("app/", i), Value: value, ModifyIndex: 1})
		}
		kv.RemoveTree(tx, "app/")
		kv.Entries.Insert(tx, &kv.Entry{Key: "app/new", Value: make([]byte, c.newMiB<<20)})
		tx.Commit()
		done, err := kv.NewDeleteLimiter(db, 50).AdmitTrees(t.Context(), acl.AllowAll(), c.prefix)
		if err == nil {
			done()
		}
		if (err != nil) != (c.refusal != "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %v, want %q", name, err, c.refusal)
		}
	}
}

func TestDefaultLimitOfRecursiveDeletes(t *testing.T) {
	tier.Slow(t)
	for keys, history := range map[int][]string{250_000: nil, 50_000: {"app"}} {
		limiter := kv.NewDeleteLimiter(logWithFolders(t, map[string]int{"app/": keys, "app2/": 1}, history...).DB(), kv.MaxDeleteSize)
		done, err := limiter.AdmitTrees(t.Context(), acl.AllowAll(), "app/")
		if err != nil {
			t.Fatalf("%d keys: %v", keys, err)
		}
		done()
		if _, err := limiter.AdmitTrees(t.Context(), acl.AllowAll(), "app"); rpc.CodeOf(err) != rpc.Invalid {
			t.Errorf("%d keys and one more: got %v, want a refusal", keys, err)
		}
	}
}

// The upgrade note promises this. From the eighth time on, the deletes release earlier holds.
func TestJobMayDelete20000KeysAgainAndAgain(t *testing.T) {
	tier.Slow(t)
	db := logWithFolders(t, nil).DB()
	limiter := kv.NewDeleteLimiter(db, kv.MaxDeleteSize)
	var index uint64
	write := func(change func(*state.Tx)) {
		index++
		tx := db.Write(index)
		tx.SetOrigin(state.Origin{Time: int64(index) * int64(time.Second)})
		change(tx)
		tx.Commit()
	}
	write(func(tx *state.Tx) {
		(&revision.Setting{MaxRevisions: 20, MaxAge: "720h", MaxBytes: 16 << 20}).Enable(tx, 1)
		revision.StartUndo(tx, 1)
		revision.StartBounds(tx)
	})
	for run := range 12 {
		write(func(tx *state.Tx) {
			for i := range 20_000 {
				kv.Set(tx, &kv.Entry{Key: fmt.Sprint("app/", i)})
			}
		})
		done, err := limiter.AdmitTrees(t.Context(), acl.AllowAll(), "app/")
		if err != nil {
			t.Fatalf("run %d: %v", run, err)
		}
		write(func(tx *state.Tx) { kv.RemoveTree(tx, "app/") })
		done()
	}
}

// slowLog takes a second to commit.
type slowLog struct{ *state.Local }

func (l slowLog) Apply(ctx context.Context, cmd state.Command) (any, error) {
	time.Sleep(time.Second)
	return l.Local.Apply(ctx, cmd)
}

func TestConcurrentDeletesShareTheLimit(t *testing.T) {
	for keys, want := range map[int]time.Duration{50: time.Second, 51: 2 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			log := logWithFolders(t, map[string]int{"a/": keys, "b/": keys})
			s := &kv.Service{Log: slowLog{log}, Deletes: kv.NewDeleteLimiter(log.DB(), 100)}
			start := time.Now()
			var deletes sync.WaitGroup
			for _, prefix := range []string{"a/", "b/"} {
				deletes.Go(func() {
					removal, err := s.DeleteTree(t.Context(), acl.AllowAll(), &kv.Delete{Key: prefix, Recurse: true})
					if err != nil || removal.Count != keys {
						t.Errorf("%s: deleted %d of %d keys: %v", prefix, removal.Count, keys, err)
					}
				})
			}
			deletes.Wait()
			if got := time.Since(start); got != want {
				t.Errorf("two deletes of %d keys took %s, want %s", keys, got, want)
			}
		})
	}
}
