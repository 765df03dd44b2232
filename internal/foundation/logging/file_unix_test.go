//go:build unix

package logging_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"lictor/internal/foundation/logging"
)

func openSeparateLog(t *testing.T, c logging.FileConfig) *logging.File {
	t.Helper()
	f, err := logging.OpenFile(c)
	must(t, err)
	t.Cleanup(func() { must(t, f.Close()) })
	return f
}

func TestSeparateLogContinuesInNewFile(t *testing.T) {
	for name, c := range map[string]struct {
		change func(path string) error
		mode   fs.FileMode
	}{
		"file":      {os.Remove, 0o600},
		"directory": {func(path string) error { return os.RemoveAll(filepath.Dir(path)) }, 0o600},
		"logrotate": {func(path string) error {
			return errors.Join(os.Rename(path, path+".1"), os.WriteFile(path, nil, 0o700), os.Remove(path+".1"))
		}, 0o700},
	} {
		for _, maxBytes := range []int64{0, 8} { // the deleted file's size must not cause a rotation
			t.Run(fmt.Sprint(name, " ", maxBytes), func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), "audit")
				path := filepath.Join(dir, "a.json")
				f := openSeparateLog(t, logging.FileConfig{Path: path, Mode: 0o600, MaxBytes: maxBytes})
				must(t, f.Write([]byte("first\n")), c.change(path), f.Write([]byte("second\n")))
				if files, _ := os.ReadDir(dir); len(files) != 1 || read(t, path) != "second\n" {
					t.Errorf("the directory has %v, and the file %q", files, read(t, path))
				}
				for name, want := range map[string]fs.FileMode{dir: 0o700, path: c.mode} {
					if info, err := os.Stat(name); err != nil || info.Mode().Perm() != want {
						t.Errorf("%s: got %v, %v, want mode %v", name, info, err, want)
					}
				}
			})
		}
	}
}

func TestSeparateLogStaysInMovedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.json")
	f := openSeparateLog(t, logging.FileConfig{Path: path, Mode: 0o600})
	must(t, os.Rename(path, path+".1"), f.Write([]byte("line\n")))
	if got := read(t, path+".1"); got != "line\n" {
		t.Errorf("the moved file has %q", got)
	}
}

// Moving the directory stands in for unmounting its volume. A new directory would take the records, and the volume would then hide it.
func TestSeparateLogWaitsForUnmountedDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "audit")
	path := filepath.Join(dir, "a.json")
	f := openSeparateLog(t, logging.FileConfig{Path: path, Mode: 0o600, MaxBytes: 1})
	must(t, f.Write([]byte("first\n")), os.Rename(dir, dir+".unmounted"))
	for range 2 { // the first write closes the file for rotation
		if err := f.Write([]byte("lost\n")); err == nil {
			t.Fatal("the write succeeded")
		}
	}
	must(t, os.Rename(dir+".unmounted", dir), f.Write([]byte("second\n")))
	if got := read(t, path); got != "second\n" {
		t.Errorf("the file has %q", got)
	}
}

func TestSeparateLogStaysInDeletedPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.json")
	must(t, syscall.Mkfifo(path, 0o600))
	reader, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	must(t, err)
	defer reader.Close()
	f := openSeparateLog(t, logging.FileConfig{Path: path, Mode: 0o600})
	must(t, os.Remove(path), f.Write([]byte("line\n")), f.Close())
	if got, err := io.ReadAll(reader); err != nil || string(got) != "line\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

// A supervisor may connect /dev/stdout to a file without a name.
func TestSeparateLogStaysInUnnamedOutput(t *testing.T) {
	out, err := os.CreateTemp(t.TempDir(), "")
	must(t, err, os.Remove(out.Name()))
	defer out.Close()
	path := fmt.Sprint("/proc/self/fd/", out.Fd())
	if _, err := os.Stat(path); err != nil {
		t.Skip(err)
	}
	f := openSeparateLog(t, logging.FileConfig{Path: path, Mode: 0o600})
	must(t, f.Write([]byte("first\n")), f.Write([]byte("second\n")))
	if got := read(t, path); got != "first\nsecond\n" {
		t.Errorf("the output has %q", got)
	}
}

// The difference between the two results is the cost of the check for deletion.
func BenchmarkSeparateLog(b *testing.B) {
	record := append(bytes.Repeat([]byte("x"), 499), '\n')
	dir := b.TempDir()
	checked, err := logging.OpenFile(logging.FileConfig{Path: filepath.Join(dir, "checked"), Mode: 0o600})
	if err != nil {
		b.Fatal(err)
	}
	defer checked.Close()
	bare, err := os.OpenFile(filepath.Join(dir, "bare"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		b.Fatal(err)
	}
	defer bare.Close()
	run := func(name string, write func([]byte) error) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := write(record); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("bare", func(line []byte) error { _, err := bare.Write(line); return err })
	run("checked", checked.Write)
}
