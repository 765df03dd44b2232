//go:build unix

package atomicfile

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestChosenPathKeepsItsLink(t *testing.T) {
	dir := t.TempDir()
	link, target := filepath.Join(dir, "link"), filepath.Join(dir, "target")
	if err := os.Symlink("target", link); err != nil {
		t.Fatal(err)
	}
	for _, content := range []string{"the link dangles", "the target is readable by all"} {
		if err := ReplaceOrOverwrite(link, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, readErr := os.ReadFile(target)
		info, statErr := os.Stat(target)
		if err := errors.Join(readErr, statErr, os.Chmod(target, 0o644)); err != nil {
			t.Fatal(err)
		}
		if string(got) != content || info.Mode().Perm() != 0o600 {
			t.Errorf("%s: the target holds %q with mode %s", content, got, info.Mode())
		}
	}
}

func TestChosenPathMayBeAPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	reader, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := ReplaceOrOverwrite(path, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(reader); string(got) != "secret" {
		t.Errorf("read %q, %v", got, err)
	}
}
