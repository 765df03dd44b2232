package agent

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"testing"

	"lictor/agent/config"
)

// Init scripts create a writable PID file in a directory that only root can write.
func TestPIDFileInReadOnlyDirectory(t *testing.T) {
	dir := t.TempDir()
	d := &dataDirectory{&env{Cfg: config.Default()}}
	path := filepath.Join(dir, "agent.pid")
	d.Cfg.Node.PIDFile = path
	if err := errors.Join(os.WriteFile(path, nil, 0o666), os.Chmod(path, 0o666), os.Chmod(dir, 0o555), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Chmod(dir, 0o755) })
	if os.Getuid() == 0 { // root ignores permissions; the file system user ID belongs to this thread
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		syscall.Setfsuid(65534)
		defer syscall.Setfsuid(0)
	}
	if err := d.writePID(); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(path); string(got) != strconv.Itoa(os.Getpid()) {
		t.Errorf("the file holds %q, error %v", got, err)
	}
}
