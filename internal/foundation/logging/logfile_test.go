package logging

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// withLogFile runs a test with a log file that has one line, and is rotated after an hour.
func withLogFile(t *testing.T, test func(t *testing.T, f *logFile, write func() error)) {
	path := filepath.Join(t.TempDir(), "a.log")
	synctest.Test(t, func(t *testing.T) {
		o, err := new(Logger).openLogFile(Config{File: path, RotateDuration: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		f := o.destination.(*logFile)
		defer f.Close()
		write := func() error {
			_, err := f.write(slog.LevelInfo, []byte("line\n"))
			return err
		}
		if err := write(); err != nil {
			t.Fatal(err)
		}
		test(t, f, write)
	})
}

// On a full disk, only a rotation deletes old files.
func TestFailedWritesDoNotPostponeRotation(t *testing.T) {
	withLogFile(t, func(t *testing.T, f *logFile, write func() error) {
		_ = f.file.close()
		var err error
		if f.file.file, err = os.Open(f.cfg.File); err != nil { // read-only
			t.Fatal(err)
		}
		time.Sleep(59 * time.Minute)
		if write() == nil {
			t.Fatal("the write succeeded")
		}
		_ = write()
		time.Sleep(time.Minute)
		if err := write(); err != nil {
			t.Error(err)
		}
		if rotated, err := f.file.rotatedFiles(); len(rotated) != 1 {
			t.Errorf("got the rotated files %q, %v", rotated, err)
		}
	})
}

func TestStaleLogFileIsOpenedAgain(t *testing.T) {
	withLogFile(t, func(t *testing.T, f *logFile, write func() error) {
		_ = f.file.file.Close()
		if write() == nil {
			t.Fatal("the write succeeded")
		}
		if err := write(); err != nil {
			t.Error(err)
		}
	})
}
