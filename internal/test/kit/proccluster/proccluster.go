// Package proccluster runs real processes for tests: any program (Process), an agent (Agent), or a datacenter (Cluster).
//
//	c := proccluster.Start(t, proccluster.Config{Servers: 3, Clients: 1})
//	c.Leader().Kill()
//	c.Eventually("a write succeeds", func() error { return c.Client(0).Put("k", "v") })
//
// Functions that take a TB fail the test on an error and register a cleanup. The cleanup kills the process, fails the test if the
// process crashed or exited unexpectedly, and prints the end of its log if the test failed. All other functions return errors, so
// programs can use them too, and tests can call them from any goroutine.
//
// Package testcluster runs agents in one process and in fake time. Prefer it unless a test needs signals, sockets, disks or
// another binary.
package proccluster

import (
	"os"
	"path/filepath"
	"time"
)

// Timeout limits every wait that has no limit of its own. It is long so that only a hang fails a test, not a loaded machine.
const Timeout = 2 * time.Minute

// TB is the part of testing.TB that this package uses.
type TB interface {
	Helper()
	Cleanup(func())
	TempDir() string
	Failed() bool
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Must fails the test if err is not nil.
func Must(t TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// Binary returns the path of the binary under test: $LICTOR, or the repository's bin/lictor.
func Binary() string {
	if path := os.Getenv("LICTOR"); path != "" {
		return absolute(path)
	}
	return Bin("lictor")
}

// Bin returns the absolute path of a file in the bin directory of the repository that contains the working directory.
func Bin(name string) string {
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "lictor", "buildinfo.go")); err == nil {
			return filepath.Join(dir, "bin", name)
		}
	}
	return absolute(filepath.Join("bin", name))
}
