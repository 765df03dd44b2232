package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestKVRollbackOfAPrefix(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`).waitForLeader()
	run := func(code int, want string, args ...string) string {
		t.Helper()
		got, out, stderr := a.lictor(append(strings.Fields(args[0]), args[1:]...)...)
		if got != code || !strings.Contains(out+stderr, want) {
			t.Fatalf("%v: exit code %d, want %d and %q:\n%.2000s%s", args[0], got, code, want, out, stderr)
		}
		return out
	}
	run(0, "Success", "kv put app/early 0")
	early := regexp.MustCompile(`ModifyIndex +(\d+)`).FindStringSubmatch(run(0, "", "kv get -detailed app/early"))[1]
	run(0, "Success", "kv put app/early 1")
	run(1, "not enabled", "kv rollback -recurse -to="+early+" app/")
	run(0, "Success", "kv history-config enable app/")
	run(0, "Success", "kv put -flags=3 app/changed 1")
	run(0, "Success", "kv put app/large", strings.Repeat("x", 512<<10))
	good := run(0, "app/changed:1", "kv get -recurse app/")
	snapshot, moment := filepath.Join(t.TempDir(), "good.snap"), time.Now().Format(time.RFC3339Nano)
	run(0, "Saved", "snapshot save", snapshot)

	for _, source := range []string{"-to=" + moment, "-from-snapshot=" + snapshot} {
		run(0, "Success", "kv delete -recurse app/")
		run(0, "Success", "kv put app/changed 2")
		run(0, "Success", "kv put app/later 2")
		run(0, "2 to restore, 1 to revert, 1 to delete, 0 unreachable", "kv rollback -recurse -dry-run", source, "app/")
		run(1, "Nothing was changed", "kv rollback -recurse", source, "app/")
		run(0, "Rolled back 4 of 4 keys", "kv rollback -recurse -yes -note=oops", source, "app/")
		if now := run(0, "", "kv get -recurse app/"); now != good {
			t.Fatalf("%s did not restore the prefix: %.500s", source, now)
		}
		run(0, "0 to restore, 0 to revert, 0 to delete", "kv rollback -recurse", source, "app/")
	}
	run(0, "oops", "kv history app/changed")
	run(0, "Flags            3", "kv get -detailed app/changed")
	run(2, "\n  app/early\n", "kv rollback -recurse -dry-run -to="+early+" app/")
	run(0, "Held", "kv history-config list")
	run(1, "in the future", "kv rollback -recurse -to=99999 app/")
	run(1, "must be an index", "kv rollback -recurse -to=yesterday app/")
	run(1, "positive duration", "kv rollback -recurse -to=-5m app/")
	run(1, "at least 1", "kv rollback -recurse -to=0 app/")
	run(0, "Success", "kv put app/last 1")
	run(0, "only deletes keys", "kv rollback -recurse -dry-run -to="+moment, "app/")
	run(1, "either -to or -from-snapshot", "kv rollback -recurse app/")
	run(1, "need -recurse", "kv rollback -to=1 app/changed")

	archive, err := os.ReadFile(snapshot)
	if err == nil {
		err = os.WriteFile(snapshot, archive[:len(archive)-20], 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	run(1, "Error reading snapshot", "kv rollback -recurse -yes -from-snapshot="+snapshot, "app/")
}
