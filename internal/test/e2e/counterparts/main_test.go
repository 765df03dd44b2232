//go:build e2e && linux

package counterparts

import (
	"net"
	"os"
	"os/exec"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// isolated moves a test into its own namespaces, with only loopback and an empty home directory. A test starts with
//
//	if !isolated(t) {
//		return
//	}
//
// See proccluster.Isolate for the environment, to which env adds variables.
func isolated(t *testing.T, env ...string) bool {
	t.Helper()
	if !proccluster.Isolate(t, env...) {
		return false
	}
	proccluster.Must(t, proccluster.EnableLoopback())
	if os.Getenv("HOME") == "" {
		t.Setenv("HOME", t.TempDir())
	}
	return true
}

// startProgram starts a program from PATH, and waits until ready returns nil. The program and its children run until the test ends.
func startProgram(t *testing.T, command proccluster.Command, ready func() error) *proccluster.Process {
	t.Helper()
	if _, err := exec.LookPath(command.Path); err != nil {
		t.Fatalf("%v: run .ci/install DIR and .ci/counterparts DIR, and add the directories that the first prints to PATH", err)
	}
	p := proccluster.NewProcess(t, command.Path, command)
	p.Group = true
	proccluster.Must(t, p.Start())
	proccluster.Must(t, p.Await(2*proccluster.Timeout, ready)) // Keycloak needs over a minute on a busy machine
	return p
}

// listening returns a condition for startProgram: that a TCP address accepts connections.
func listening(address string) func() error {
	return func() error {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
}
