//go:build unix

package agent

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestPIDFileIsWrittenThroughLink(t *testing.T) {
	dir := t.TempDir()
	link, target := filepath.Join(dir, "link"), filepath.Join(dir, "target")
	if err := os.Symlink("target", link); err != nil {
		t.Fatal(err)
	}
	s := start(t, t.TempDir(), fmt.Sprintf("pid_file = %q", link))
	if got, err := os.ReadFile(target); string(got) != fmt.Sprint(os.Getpid()) {
		t.Errorf("the target holds %q, error %v", got, err)
	}
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Readlink(link); err != nil {
		t.Errorf("the link is gone: %v", err)
	}
	if _, err := os.Stat(target); err == nil {
		t.Error("the PID file was not removed")
	}
}
