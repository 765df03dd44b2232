package main

import (
	"strings"
	"testing"
)

func TestKVHistoryCommands(t *testing.T) {
	a := newRealAgent(t, `server = true bootstrap = true`)
	for _, step := range []struct {
		args string
		code int
		want string
	}{
		{"put app/a red", 0, "Success"},
		{"history app/a", 1, "not enabled"},
		{"history-config enable -max-age=soon app/", 1, "invalid MaxAge"},
		{"history-config enable -max-revisions=77 app/", 0, "Success"},
		{"history-config enable -max-age=9000h app/", 0, "Success"},
		{"history-config enable app/", 0, "Success"},
		{"history-config list", 0, "77"},
		{"history-config list", 0, "9000h"},
		{"put -flags=3 app/a blue", 0, "Success"},
		{"history app//a", 0, "initial"},
		{"diff app/a", 0, "\n+blue"},
		{"diff app/a 1", 1, "no revision"},
		{"rollback -modify-index=1 app/a", 1, "CAS failed"},
		{"rollback app/a", 0, "Success"},
		{"diff app/a", 0, "Flags: 3 -> 0"},
		{"delete app/a", 0, "Success"},
		{"history -deleted app/", 0, "app/a"},
		{"rollback app/a", 0, "Success"},
		{"purge app/a", 0, "Success"},
		{"get app/a", 0, "red"},
		{"rollback app/a", 1, "No earlier revision"},
		{"history-config disable app/", 0, "Success"},
		{"history-config disable app/", 1, "no KV history setting"},
	} {
		code, out, stderr := a.lictor(strings.Fields("kv " + step.args)...)
		if code != step.code || !strings.Contains(out+stderr, step.want) {
			t.Fatalf("kv %s: exit code %d, want %d and %q:\n%s%s", step.args, code, step.code, step.want, out, stderr)
		}
	}
}
