package cluster

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"lictor/agent/enroll"
	"lictor/cmd/lictor/cli"
)

// The command may be killed while it waits for the servers.
func TestDataChangesOwnerBeforeEnrollment(t *testing.T) {
	dir, want := t.TempDir(), owner{1234, 1234}
	if os.Geteuid() != 0 || want.own(dir) != nil {
		t.Skip("needs root")
	}
	h := &host{console: &cli.Console{Out: io.Discard, Err: io.Discard}, configDir: t.TempDir(),
		requested: settings{Node: "web", Bind: "127.0.0.1", DataDir: dir}}
	lock := filepath.Join(dir, "lock")
	if err := errors.Join(os.WriteFile(lock, nil, 0o600), h.load(h.configDir)); err != nil {
		t.Fatal(err)
	}
	var got owner
	if err := h.update(func(*enroll.Host) error { got = *ownerOf(lock); return nil }); err != nil || got != want {
		t.Errorf("the owner during the enrollment was %v, want %v; error: %v", got, want, err)
	}
}
