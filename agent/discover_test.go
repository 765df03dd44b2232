package agent

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Cloud auto-join runs the discover command and merges its output with the static addresses.
func TestDiscover(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	installScript := func(script string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, "discover"), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	const entry = "provider=aws tag_key=role tag_value=consul"
	for _, c := range []struct{ script, want, err string }{
		{"", "10.0.0.9", "executable file not found"},
		{`[ "$*" = "addrs ` + entry + `" ] || exit 2; echo "Registered providers: [aws]" >&2; echo 10.0.0.1 10.0.0.2`, "10.0.0.1 10.0.0.2 10.0.0.9", ""},
		{`echo "Registered providers: [aws]" >&2; echo`, "10.0.0.9", "no addresses"},
		{`echo 127.0.0.2:8301 "[::1]:8301"; echo server.test; echo done >&2`, "127.0.0.2:8301 [::1]:8301 server.test 10.0.0.9", ""},
		{`echo "discover-aws: no credentials" >&2; exit 1`, "10.0.0.9", "exit code 1): discover-aws: no credentials"},
	} {
		if c.script != "" {
			installScript(c.script)
		}
		got, err := discover(t.Context(), []string{entry, "10.0.0.9"})
		if !slices.Equal(got, strings.Fields(c.want)) || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: %q, %v", c.script, got, err)
		}
	}
}
