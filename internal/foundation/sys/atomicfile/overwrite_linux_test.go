package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

func TestOverwriteInReadOnlyDirectory(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "agent.pid")
	if err := errors.Join(os.WriteFile(path, []byte("1234567"), 0o666), os.Chmod(path, 0o666), os.Chmod(dir, 0o555), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Chmod(dir, 0o755) })
	if os.Getuid() == 0 { // root ignores permissions; the file system user ID belongs to this thread
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		syscall.Setfsuid(65534)
		defer syscall.Setfsuid(0)
	}
	if err := ReplaceOrOverwrite(path+".new", nil, 0o644); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("creating a file: %v", err)
	}
	if err := ReplaceOrOverwrite(path, []byte("42"), 0o644); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); string(got) != "42" {
		t.Errorf("the file holds %q, error %v", got, err)
	}
}
