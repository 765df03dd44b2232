//go:build e2e

package chaos

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// reaches reports whether packets travel between two hosts in both directions. If they do, a connection to a closed port is refused
// at once.
func reaches(from, to *host) bool {
	const timedOut = 124
	var exitErr *exec.ExitError
	err := from.run("timeout", "0.5", "bash", "-c", "true >/dev/tcp/"+to.address+"/9")
	return errors.As(err, &exitErr) && exitErr.ExitCode() != timedOut
}

// TestNetwork checks that network faults take effect and that the namespaces are removed when a test ends.
func TestNetwork(t *testing.T) {
	prefix := fmt.Sprintf("lictor-%d-", os.Getpid())
	before := interfaceAddrs(t)
	t.Run("hosts", func(t *testing.T) {
		n := newNetwork(t)
		a, b, c := n.addHost(t, "a"), n.addHost(t, "b"), n.addHost(t, "c")
		if now := interfaceAddrs(t); !slices.Equal(now, before) {
			t.Errorf("this namespace has the addresses %v, and had %v", now, before)
		}
		for _, pair := range [][2]*host{{a, b}, {b, c}, {c, a}} {
			if !reaches(pair[0], pair[1]) {
				t.Fatalf("%s does not reach %s", pair[0].name, pair[1].name)
			}
		}
		if err := a.dropFrom(b); err != nil {
			t.Fatal(err)
		}
		if reaches(a, b) || !reaches(a, c) || !reaches(b, c) {
			t.Error("want only the traffic between a and b blocked")
		}
		if err := a.heal(); err != nil || !reaches(a, b) {
			t.Error("a cannot reach b after heal:", err)
		}
		for _, err := range []error{a.dropFractionFrom(b, 0.999), a.heal(), a.slow(), a.heal()} {
			if err != nil {
				t.Error(err)
			}
		}
		if _, err := n.dial(t.Context(), "tcp", a.address+":9"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial a: got %v, want connection refused", err)
		}
	})
	if left, _ := filepath.Glob("/run/netns/" + prefix + "*"); len(left) != 0 {
		t.Errorf("namespaces remain: %v", left)
	}
}

// interfaceAddrs returns the addresses in this process's own network namespace.
func interfaceAddrs(t *testing.T) (all []string) {
	t.Helper()
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range addresses {
		all = append(all, a.String())
	}
	return all
}

// TestSweep checks that a run removes the namespaces and processes of an earlier run that was killed along with its janitor.
func TestSweep(t *testing.T) {
	dead := exec.Command("true")
	if err := dead.Run(); err != nil {
		t.Fatal(err)
	}
	prefix := fmt.Sprintf("lictor-%d-", dead.Process.Pid)
	for _, name := range []string{"net", "s1"} {
		proccluster.Run(t, "ip", "netns", "add", prefix+name)
	}
	sleeper := proccluster.StartProcess(t, "sleeper", proccluster.Command{Wrapper: enter(prefix + "s1"), Path: "sleep", Args: []string{"600"}})
	proccluster.Eventually(t, "the process is in the namespace", func() error {
		if proccluster.Run(t, "ip", "netns", "pids", prefix+"s1") == "" {
			return errors.New("no process")
		}
		return nil
	})
	newNetwork(t)
	if left, _ := filepath.Glob("/run/netns/" + prefix + "*"); len(left) != 0 {
		t.Errorf("namespaces remain: %v", left)
	}
	if code, err := sleeper.Wait(proccluster.Timeout); err != nil || code == 0 {
		t.Error("sweep did not kill the leftover process")
	}
}
