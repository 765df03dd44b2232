package main

import (
	"strings"
	"testing"
)

func TestKVSearchListAndDiff(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	for _, step := range []struct {
		args string
		code int
		want string
	}{
		{"history-config enable prod/", 0, "Success"},
		{"put -note=first-draft prod/db host=one", 0, "Success"},
		{"put prod/sub/only \x1b[2Jhost", 0, "Success"},
		{"put prod-old/db host=zero", 0, "Success"},
		{"put -ttl=1h stage/db host=three", 0, "Success"},
		{"history prod/db", 0, "first-draft"},
		{"put -note=" + strings.Repeat("x", 257) + " prod/db v", 1, "at most 256 bytes"},
		{"search HOST prod/", 0, "prod/db:1: host=one\nprod/sub/only:1: \ufffd[2Jhost\n"},
		{"search -limit=1 host", 0, `continue with -after="prod-old/db"`},
		{"search -after=prod/sub/only host", 0, "stage/db"},
		{"search host -limit=1", 1, "Flags must come before"},
		{"search absent", 2, "no key matches"},
		{"list prod/", 0, "prod/sub/  -"},
		{"list -format=json prod/", 0, `"Note": "first-draft"`},
		{"list -recurse -sort=size", 0, "Author\nstage/db       10     -     1h"},
		{"list -sort=colour", 1, "Unknown -sort"},
		{"diff -recurse stage prod", 0, "-host=three\n\\ No newline at end of file\n+host=one\n\\ No newline at end of file\nOnly in prod/: sub/only\n"},
		{"diff -recurse -exit-code -keys stage prod", 2, "Keys stage/db and prod/db differ\nOnly"},
		{"diff -recurse -exit-code -to-datacenter=dc1 prod", 0, ""},
		{"diff -recurse -to-datacenter=dc9 prod", 1, "No path to datacenter"},
		{"diff -recurse -exit-code none neither", 1, "Cannot tell"},
		{"diff -recurse prod", 1, "needs two prefixes"},
		{"diff -keys prod/db", 1, "need -recurse"},
	} {
		code, out, stderr := a.lictor(strings.Fields("kv " + step.args)...)
		if code != step.code || !strings.Contains(out+stderr, step.want) {
			t.Fatalf("kv %s: exit code %d, want %d and %q:\n%s%s", step.args, code, step.code, step.want, out, stderr)
		}
	}
}
