package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"lictor/cmd/lictor/cli"
)

// expect runs the words of args[0] and the other arguments, and returns the standard output.
func (a *realAgent) expect(code int, want string, args ...string) string {
	a.t.Helper()
	got, out, stderr := a.lictor(append(strings.Fields(args[0]), args[1:]...)...)
	if got != code || !strings.Contains(out+stderr, want) {
		a.t.Fatalf("%v: exit code %d, want %d and %q:\n%.2000s%s", args[0], got, code, want, out, stderr)
	}
	return out
}

// answerAfter is standard input that calls a function and then answers yes.
type answerAfter func()

func (f answerAfter) Read(b []byte) (int, error) {
	f()
	return copy(b, "yes\n"), nil
}

func TestKVRollbackIsExactOrSaysSo(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	a.expect(0, "Success", "kv history-config enable app/")
	a.expect(0, "Success", "kv put app/config good")
	a.expect(0, "Success", "kv put -ttl=1h app/temporary good")
	a.expect(0, "Success", "kv put app/\xff unchanged")
	snapshot, moment := filepath.Join(t.TempDir(), "good.snap"), time.Now().Format(time.RFC3339Nano)
	a.expect(0, "Saved", "snapshot save", snapshot)

	for _, source := range []string{"-to=" + moment, "-from-snapshot=" + snapshot} {
		a.expect(0, "Success", "kv put app/config bad")
		a.expect(0, "Success", "kv delete app/temporary")
		var out strings.Builder
		meanwhile := answerAfter(func() { a.lictor("kv", "put", "app/meanwhile", "bad") })
		console := &cli.Console{In: meanwhile, Out: &out, Err: &out, Getenv: func(string) string { return "" }}
		code := run(t.Context(), console, []string{"kv", "rollback", "-http-addr=" + a.HTTPAddrs()[0].String(), "-recurse", source, "app/"})
		if code != 2 || !strings.Contains(out.String(), "\n  app/meanwhile\n") {
			t.Fatalf("%s: exit code %d after a write during the question:\n%s", source, code, &out)
		}
		a.expect(0, "\n  app/temporary\n", "kv rollback -recurse -yes", source, "app/")
		a.expect(1, "No key exists", "kv get app/temporary")
		a.expect(0, "Rolled back 1 of 1", "kv rollback -recurse -yes -include-live", source, "app/")
		a.expect(0, "1h", "kv get -detailed app/temporary")
	}
	a.expect(0, "Snapshot of datacenter dc1 at index", "kv rollback -recurse -from-snapshot="+snapshot, "app/")
	a.expect(0, "Success", "kv put app/\xfe later")
	a.expect(2, "names are not UTF-8", "kv rollback -recurse -from-snapshot="+snapshot, "app/")

	a.expect(0, "Success", "kv put app/config \x1b[2Jhidden")
	a.expect(0, "+\uFFFD[2Jhidden", "kv diff app/config")

	index := regexp.MustCompile(`ModifyIndex +(\d+)`).FindStringSubmatch(a.expect(0, "", "kv get -detailed app/config"))[1]
	a.expect(0, "Restored", "snapshot restore", snapshot)
	a.expect(1, "before the snapshot restore", "kv rollback -recurse -yes -to="+index, "app/")
	a.expect(1, "before the snapshot restore", "kv rollback -recurse -yes -to="+moment, "app/")
}

func TestKVImportMergesNoKeys(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	// Consul and Lictor 0.12.0 export the keys app/\xfe and app/\xff under one name.
	const exported = `[{"key": "app/\ufffd", "value": "MQ=="}, {"key": "app/\ufffd", "value": "Mg=="},
		{"key": "app/\ufffd-valid", "value": "dmFsdWU="}, {"key": "app/plain", "value": "dmFsdWU="}]`
	a.expect(1, "were not imported", "kv import -prefix=copy", exported)
	if got := a.expect(0, "", "kv get -recurse copy/"); got != "copy/app/plain:value\ncopy/app/\uFFFD-valid:value\n" {
		t.Errorf("imported %q", got)
	}
}

func TestKVDiffDoesNotTakeHiddenKeysForMissing(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true
		acl { enabled = true default_policy = "deny" tokens { initial_management = "root" agent = "root" default = "root" } }`)
	const secret = "11111111-aaaa-bbbb-cccc-000000000001"
	a.expect(0, "", "acl policy create -name=a", `-rules=key_prefix "" { policy = "read" } key "b/key" { policy = "deny" }`)
	a.expect(0, "", "acl token create -policy-name=a -secret="+secret)
	a.expect(0, "Success", "kv put a/key 1")
	a.expect(0, "Success", "kv put b/key 1")
	a.expect(1, "Cannot tell", "kv diff -recurse -exit-code -token="+secret, "a", "b")
	a.expect(2, "Only in a/", "kv diff -recurse -exit-code -token="+secret, "a", "c")
}

func TestKVRollbackOfAPrefix(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	run := a.expect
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
	run(1, "needs -recurse", "kv rollback -to=1 app/changed")

	archive, err := os.ReadFile(snapshot)
	if err == nil {
		err = os.WriteFile(snapshot, archive[:len(archive)-20], 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	run(1, "Error reading snapshot", "kv rollback -recurse -yes -from-snapshot="+snapshot, "app/")
}

func TestKVRollbackOfOneKeyFromASnapshot(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	snapshot := filepath.Join(t.TempDir(), "good.snap")
	for _, line := range []string{
		"kv put -flags=3 app/db good", "kv put app/db-old good", "kv put app/db/host good", "kv put -ttl=1h live good", "snapshot save " + snapshot,
		"kv put app/db bad", "kv put app/db-old bad", "kv delete app/db/host", "kv put app/db2 later", "kv delete live",
	} {
		a.expect(0, "", line)
	}
	rollback := "kv rollback -from-snapshot=" + snapshot
	a.expect(0, "revert   app/db\n", rollback, "-dry-run", "app/db")
	a.expect(1, "CAS failed", rollback, "-modify-index=1", "app/db")
	a.expect(1, "add -recurse", rollback, "app/")
	a.expect(1, "has no key app/db2", rollback, "app/db2")
	a.expect(0, "bad", "kv get app/db")
	a.expect(0, "Rolled back app/db", rollback, "app/db")
	if got := a.expect(0, "", "kv get -recurse app/"); got != "app/db:good\napp/db-old:bad\napp/db2:later\n" {
		t.Errorf("the keys are %q", got)
	}
	a.expect(0, "Flags            3", "kv get -detailed app/db")
	a.expect(0, "already equals", rollback, "-yes", "app/db")
	a.expect(1, "add -include-live", rollback, "live")
	a.expect(0, "Rolled back live", rollback, "-include-live", "live")
	a.expect(0, "1h", "kv get -detailed live")
}

func TestKVRollbackWarnsOfUnrecordedTTLs(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, map[string]string{
			"/v1/kv-history/plan/app/":    `{"Skipped": [], "UnknownTTL": ["app/old"], "Changes": [{"Key": "app/old", "Action": "restore"}]}`,
			"/v1/kv/old":                  `{"Key": "old", "Enabled": true, "Revisions": [{"Index": 2, "Op": "delete"}, {"Index": 1, "Op": "set"}]}`,
			"/v1/kv-history/rollback/old": "true",
		}[r.URL.Path])
	}))
	defer agent.Close()
	for args, want := range map[string]string{
		"-recurse -dry-run -to=1 app/": "Warning: history did not record whether these keys had a TTL, so they come back without one: app/old\n",
		"old":                          "Warning: history did not record whether old had a TTL at revision 1",
	} {
		var stderr strings.Builder
		console := &cli.Console{Out: io.Discard, Err: &stderr, Getenv: func(string) string { return "" }}
		code := run(t.Context(), console, strings.Fields("kv rollback -http-addr="+agent.URL+" "+args))
		if code != 0 || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: exit code %d:\n%s", args, code, &stderr)
		}
	}

	a := newRealAgent(t, `server = true bootstrap = true`)
	a.expect(0, "Success", "kv history-config enable app/")
	a.expect(0, "Success", "kv put app/new 1")
	a.expect(0, "Success", "kv delete app/new")
	if code, _, stderr := a.lictor("kv", "rollback", "app/new"); code != 0 || stderr != "" {
		t.Errorf("with a recorded TTL: exit code %d:\n%s", code, stderr)
	}
}
