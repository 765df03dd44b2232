package cluster

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// A secret store may supply a configuration file through a named pipe, whose writer is gone once the file has been read.
func TestSyncDoesNotWaitForNamedPipe(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mkfifo(filepath.Join(dir, "secrets.hcl"), 0o600); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { syncConfigFiles(dir); close(done) }()
	select {
	case <-done:
	case <-time.After(10 * time.Second):
		t.Fatal("the sync waits for a writer of the pipe")
	}
}
