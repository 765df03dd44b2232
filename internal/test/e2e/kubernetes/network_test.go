//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"os/exec"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// hostIP is the address of the test and the control plane on the pods' bridge.
	hostIP       = "10.244.0.1"
	nodeRange    = "10.245.0.0/24"
	serviceRange = "10.96.0.0/16"
	// lictorDNSIP is where CoreDNS forwards .consul. Kubernetes allocates the lowest addresses of the range last.
	lictorDNSIP = "10.96.0.53"
)

func createBridge() error {
	return runIP(
		"link set lo up",
		// Without an address of its own, a bridge changes it as pods come and go.
		"link add pods address 02:00:00:00:00:01 type bridge",
		"address add "+hostIP+"/16 dev pods",
		"link set pods up",
		"route add "+nodeRange+" dev pods",
		"route add local "+serviceRange+" dev lo",
	)
}

func runIP(commands ...string) error {
	cmd := exec.Command("ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}

// sandbox is a thread in a pod's network, mount and UTS namespaces. The processes that it starts inherit them.
type sandbox struct {
	ip    string
	calls chan func()
}

// newSandbox connects new namespaces to the bridge. Each id gives another address. The caller must close the sandbox.
func newSandbox(id int, hostname string) (*sandbox, error) {
	s := &sandbox{ip: fmt.Sprintf("10.244.%d.%d", 1+id/250, 1+id%250), calls: make(chan func())}
	go func() {
		// The thread stays locked, so that it ends with this goroutine and releases the namespaces.
		runtime.LockOSThread()
		for call := range s.calls {
			call()
		}
	}()
	link := fmt.Sprintf("pod%d", id)
	err := s.do(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWUTS); err != nil {
			return err
		}
		if err := unix.Sethostname([]byte(hostname)); err != nil {
			return err
		}
		return runIP(
			"link set lo up",
			"link add eth0 type veth peer name "+link+" netns 1",
			"address add "+s.ip+"/16 dev eth0",
			"link set eth0 up",
			"route add "+nodeRange+" dev eth0",
			"route add default via "+hostIP,
		)
	})
	if err == nil {
		err = runIP("link set " + link + " master pods up")
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("create the pod's namespaces: %w", err)
	}
	return s, nil
}

// do calls f on the sandbox's thread.
func (s *sandbox) do(f func() error) error {
	result := make(chan error)
	s.calls <- func() { result <- f() }
	return <-result
}

func (s *sandbox) close() { close(s.calls) }
