//go:build unix

package logging_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/logging"
	"lictor/internal/test/kit/tier"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestLogContinuesAfterItsFileIsRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		rotateBytes int
		change      func(dir string) error
		file        string // has the last line
		warnings    int
	}{
		"directory":               {0, os.RemoveAll, "a.log", 1},
		"directory, and rotation": {1, os.RemoveAll, "a.log", 1},
		"file":                    {0, func(dir string) error { return os.Remove(dir + "/a.log") }, "a.log", 0},
		"only moved":              {0, func(dir string) error { return os.Rename(dir+"/a.log", dir+"/b.log") }, "b.log", 0},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "logs")
			synctest.Test(t, func(t *testing.T) {
				var out bytes.Buffer
				log := open(t, logging.Config{Output: &out, File: dir + "/a.log", RotateBytes: c.rotateBytes}).Slog()
				log.Info("first")
				must(t, c.change(dir))
				time.Sleep(time.Second)
				log.Info("second")
				log.Info("last")
				if got := read(t, filepath.Join(dir, c.file)); !strings.HasSuffix(got, "last\n") {
					t.Errorf("the file has %q", got)
				}
				if got := out.String(); strings.Count(got, "created it again") != c.warnings || strings.Count(got, "\n") != 3+c.warnings {
					t.Errorf("the output has %q", got)
				}
			})
		})
	}
}

func TestUnusableLogDirectoryIsReportedOnceAndRetried(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "logs")
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log := open(t, logging.Config{Output: &out, File: dir + "/a.log"}).Slog()
		must(t, os.RemoveAll(dir), os.Symlink("missing/target", dir))
		for range 3 {
			log.Info("lost")
			synctest.Wait()
		}
		must(t, os.Remove(dir))
		log.Info("recovered")
		synctest.Wait()
		if got := read(t, dir+"/a.log"); !strings.Contains(got, "recovered\n") || !strings.Contains(got, "lines=4 ") { // with the error
			t.Errorf("the file has %q", got)
		}
		if got := out.String(); strings.Count(got, "[ERROR] agent: failed to write the log") != 1 {
			t.Errorf("the output has %q", got)
		}
	})
}

// Opening a named pipe without a reader blocks, as on a hung mount.
func TestLogFileThatHangsAtStartup(t *testing.T) {
	tier.Slow(t)
	path := filepath.Join(t.TempDir(), "a.log")
	must(t, syscall.Mkfifo(path, 0o600), logging.TryFile(path))
	l := open(t, logging.Config{File: path})
	l.Logger.Slog().Info("queued")
	reader, err := os.Open(path)
	must(t, err)
	defer reader.Close()
	must(t, l.Close())
	if got, err := io.ReadAll(reader); err != nil || !strings.Contains(string(got), "queued\n") {
		t.Errorf("got %q, %v", got, err)
	}
}
