package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"lictor/internal/foundation/abandon"
)

// A restart does not close an inherited file, such as redirected standard output, so it may be on a hung mount.
func TestRestartNeedsOnlyTheFilesThatItCloses(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	p := process{&Agent{env: &env{lifecycle: lifecycle{ctx: t.Context()}, files: new(abandon.Runner)}}}
	ctx, giveUp := context.WithCancel(t.Context())
	_ = p.files.Run(ctx, "check the open file "+f.Name(), func() error { // hangs until the test ends
		giveUp()
		<-t.Context().Done()
		return nil
	})
	if err := p.tryOpenFiles(); !errors.Is(err, abandon.ErrStillHung) {
		t.Errorf("a file that the agent opened: got %v", err)
	}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETFD, 0); err != nil {
		t.Fatal(err)
	}
	if err := p.tryOpenFiles(); err != nil {
		t.Errorf("an inherited file: %v", err)
	}
}
