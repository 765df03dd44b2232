//go:build unix

package logging

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestRotationKeepsLink(t *testing.T) {
	link, target := filepath.Join(t.TempDir(), "link.log"), filepath.Join(t.TempDir(), "target.log")
	if err := os.Symlink(target, link); err != nil {
		t.Fatal(err)
	}
	r, err := openRotatingFile(Config{File: link, RotateBytes: 8})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.write([]byte("first\n")), r.write([]byte("second\n")), r.close()); err != nil {
		t.Fatal(err)
	}
	if to, err := os.Readlink(link); to != target {
		t.Errorf("the link points to %q: %v", to, err)
	}
	if got, err := os.ReadFile(target); string(got) != "second\n" {
		t.Errorf("the target holds %q: %v", got, err)
	}
}

// Under systemd, /dev/stdout leads to a socket, which cannot be opened.
func TestUnusablePathWithoutExtensionGetsOne(t *testing.T) {
	t.Chdir(t.TempDir())
	socket, err := net.Listen("unix", "stdout")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	r, err := openRotatingFile(Config{File: "stdout"})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.close(); err != nil || r.path != "stdout.log" {
		t.Errorf("opened %s: %v", r.path, err)
	}
}

func TestOrderOfPathsWithoutExtension(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(syscall.Mkfifo("pipe", 0o600), os.WriteFile("file", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Symlink("pipe", "link"), os.Symlink(os.DevNull, "device")); err != nil {
		t.Fatal(err)
	}
	for setting, want := range map[string][]string{
		"pipe":   {"pipe.log"}, // opening it would wait for a reader
		"link":   {"link.log"},
		"device": {"device", "device.log"},
		"file":   {"file.log", "file"},
		"new":    {"new.log"},
	} {
		if got := filePaths(setting); !slices.Equal(got, want) {
			t.Errorf("got the paths %v, want %v", got, want)
		}
	}
}

// In a container, /dev/stderr is such a link, and root could create /dev/stderr.log.
func TestLinkToInheritedPipeIsUsedAsGiven(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	link := filepath.Join(t.TempDir(), "stderr")
	if err := os.Symlink(fmt.Sprintf("/proc/self/fd/%d", writer.Fd()), link); err != nil {
		t.Fatal(err)
	}
	r, err := openRotatingFile(Config{File: link})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(r.write([]byte("line\n")), r.close(), writer.Close()); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(reader); err != nil || string(got) != "line\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

// /dev/stdout is such a link if standard output goes to a file. Rotation would rename that file and delete its archives.
func TestLinkToRegularFileIsNoLastResort(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := errors.Join(os.WriteFile("output", nil, 0o600), os.Symlink("output", "stdout")); err != nil {
		t.Fatal(err)
	}
	if got := filePaths("stdout"); !slices.Equal(got, []string{"stdout.log"}) {
		t.Errorf("got the paths %v", got)
	}
}

func TestProgramIsNotTakenForLogFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "consul")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if got := filePaths(path); len(got) != 1 || got[0] != path+".log" {
		t.Errorf("got the paths %v", got)
	}
}

func TestLogFileThatIsTheOutputGetsEachLineOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stdout")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	l, err := New(Config{Output: pipe, File: path})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	l.Slog().Info("only once")
	got := make([]byte, 4096)
	if n, err := pipe.Read(got); err != nil || strings.Count(string(got[:n]), "only once") != 1 {
		t.Errorf("got %q, %v", got[:n], err)
	}
}
