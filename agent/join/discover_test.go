package join

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/foundation/sys/subprocess"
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
		{"", "10.0.0.9", "lictor-discover is not beside"},
		{`[ "$*" = "addrs ` + entry + `" ] || exit 2; echo "Registered providers: [aws]" >&2; echo 10.0.0.1 10.0.0.2`, "10.0.0.1 10.0.0.2 10.0.0.9", ""},
		{`echo "Registered providers: [aws]" >&2; echo`, "10.0.0.9", "no addresses"},
		{`echo 127.0.0.2:8301 "[::1]:8301"; echo server.test; echo done >&2`, "127.0.0.2:8301 [::1]:8301 server.test 10.0.0.9", ""},
		{`echo "discover-aws: no credentials" >&2; exit 1`, "10.0.0.9", "exit code 1): discover-aws: no credentials"},
	} {
		if c.script != "" {
			installScript(c.script)
		}
		got, err := new(Discoverer).Discover(t.Context(), []string{entry, "10.0.0.9"})
		if !slices.Equal(got, strings.Fields(c.want)) || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: %q, %v", c.script, got, err)
		}
	}
}

// The helper gets the query on standard input, and runs only if a discover program is missing or fails.
func TestDiscoverHelper(t *testing.T) {
	const entry = "provider=test api_token=s3cret"
	const helper = `read -r query; [ "$*/$query" = "addrs/` + entry + `" ] && echo 10.0.0.2`
	for _, c := range []struct{ discover, helper, want, err string }{
		{"", helper, "10.0.0.2", ""},
		{"echo 10.0.0.1", helper, "10.0.0.1", ""},
		{"exit 0", helper, "", "no addresses"},
		{"exit 1", helper, "10.0.0.2", ""},
		{`echo "$2"; exit 1`, "exit 1", "", "api_token=hidden"},
		{"", "echo s3cret has expired >&2; exit 1", "", "hidden has expired"},
	} {
		dir := t.TempDir()
		t.Setenv("PATH", dir)
		for name, script := range map[string]string{"discover": c.discover, "lictor-discover": c.helper} {
			if script == "" {
				continue
			}
			if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		got, err := new(Discoverer).Discover(t.Context(), []string{entry})
		if strings.Join(got, " ") != c.want || (err == nil) != (c.err == "") || (err != nil && !strings.Contains(err.Error(), c.err)) {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
}

// A query that works neither ends the pause of one that hangs, nor waits for it.
func TestHungDiscoveryPausesOnlyItself(t *testing.T) {
	var d Discoverer
	hung, healthy := 0, 0
	for range 10 {
		_ = d.throttled(t.Context(), "hung", func() error {
			hung++
			return &subprocess.AbandonedError{Running: func(context.Context) bool { return true }}
		})
		_ = d.throttled(t.Context(), "healthy", func() error { healthy++; return nil })
	}
	if hung != 3 || healthy != 10 {
		t.Errorf("%d hung and %d healthy runs, want 3 and 10", hung, healthy)
	}
}
