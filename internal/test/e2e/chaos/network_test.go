//go:build e2e

package chaos

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/wansim"
)

// A network is a set of hosts connected by a bridge. Each host is a network namespace, and so is the bridge, from which the test
// connects to the hosts. Nothing is added to this process's own namespace, because other programs pick their addresses from it:
//
//	lictor-1234-net: br0 .1 ---- lictor-1234-s1: eth0 .2
//	                        \--- lictor-1234-s2: eth0 .3
//
// Namespace names contain this process's ID. Each run reserves a /28 block of 10.213.0.0/24.
type network struct {
	prefix string // prefix of the namespace names
	block  int    // index of the /28 address block
	hosts  int
	bridge *os.File // the bridge's namespace
	lock   *os.File // file lock that reserves the block
}

// A host is one network namespace.
type host struct {
	name      string
	namespace string
	address   string
}

// newNetwork creates a network without hosts. It is removed when the test ends, even if the process crashes.
func newNetwork(t *testing.T) *network {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("network namespaces need root")
	}
	sweep(t)
	n := &network{prefix: fmt.Sprintf("lictor-%d-", os.Getpid())}
	n.reserve(t)
	n.startJanitor(t)
	bridge := n.prefix + "net"
	proccluster.Run(t, "ip", "netns", "add", bridge)
	mustRunIn(t, bridge, "ip", "link", "add", "br0", "type", "bridge")
	mustRunIn(t, bridge, "ip", "link", "set", "br0", "up")
	mustRunIn(t, bridge, "ip", "addr", "add", n.address(1)+"/28", "dev", "br0")
	n.bridge = openNamespace(t, bridge)
	return n
}

// openNamespace opens a network namespace by name and closes it when the test ends.
func openNamespace(t *testing.T, name string) *os.File {
	t.Helper()
	f, err := os.Open(filepath.Join("/run/netns", name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// reserve locks the first free address block.
func (n *network) reserve(t *testing.T) {
	t.Helper()
	for n.block = range 16 {
		name := filepath.Join(os.TempDir(), fmt.Sprintf("lictor-chaos-%d.lock", n.block))
		f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
			n.lock = f
			t.Cleanup(func() { _ = f.Close() })
			return
		}
		_ = f.Close()
	}
	t.Fatal("all 16 address blocks are in use by other runs")
}

func (n *network) address(i int) string { return fmt.Sprintf("10.213.0.%d", n.block*16+i) }

func (n *network) addHost(t *testing.T, name string) *host {
	t.Helper()
	n.hosts++
	h := &host{name: name, namespace: n.prefix + name, address: n.address(1 + n.hosts)}
	proccluster.Run(t, "ip", "netns", "add", h.namespace)
	mustRunIn(t, h.namespace, "ip", "link", "set", "lo", "up")
	mustRunIn(t, h.namespace, "ip", "link", "add", "eth0", "type", "veth", "peer", "name", name, "netns", n.prefix+"net")
	mustRunIn(t, h.namespace, "ip", "addr", "add", h.address+"/28", "dev", "eth0")
	mustRunIn(t, h.namespace, "ip", "link", "set", "eth0", "up")
	mustRunIn(t, n.prefix+"net", "ip", "link", "set", "dev", name, "master", "br0", "up")
	return h
}

// dial connects to a host from the bridge's namespace.
func (n *network) dial(ctx context.Context, proto, address string) (net.Conn, error) {
	return dialFrom(ctx, n.bridge, proto, address)
}

// dialFrom connects to address from the given network namespace.
func dialFrom(ctx context.Context, namespace *os.File, proto, address string) (conn net.Conn, err error) {
	err = wansim.InNamespace(namespace, func() error {
		conn, err = new(net.Dialer).DialContext(ctx, proto, address)
		return err
	})
	return conn, err
}

// http returns an HTTP client that connects from the bridge's namespace.
func (n *network) http(timeout time.Duration) *http.Client { return httpFrom(n.bridge, timeout) }

// httpFrom returns an HTTP client that connects from the given namespace.
func httpFrom(namespace *os.File, timeout time.Duration) *http.Client {
	dial := func(ctx context.Context, proto, address string) (net.Conn, error) {
		return dialFrom(ctx, namespace, proto, address)
	}
	return &http.Client{Timeout: timeout, Transport: &http.Transport{
		DialContext: dial, MaxIdleConnsPerHost: 4, IdleConnTimeout: 10 * time.Second,
	}}
}

// enter returns the wrapper that runs a program in a network namespace.
func enter(namespace string) []string { return []string{"ip", "netns", "exec", namespace} }

func runIn(namespace, program string, args ...string) error {
	_, err := proccluster.Command{Wrapper: enter(namespace), Path: program, Args: args}.Run()
	return err
}

func mustRunIn(t *testing.T, namespace, program string, args ...string) {
	t.Helper()
	proccluster.Must(t, runIn(namespace, program, args...))
}

// run runs a program in the host's namespace.
func (h *host) run(program string, args ...string) error { return runIn(h.namespace, program, args...) }

// dropFrom drops all packets that h receives from src.
func (h *host) dropFrom(src *host) error {
	return h.run("iptables", "-w", "-A", "INPUT", "-s", src.address, "-j", "DROP")
}

// dropFractionFrom drops a random fraction of the packets that h receives from src.
func (h *host) dropFractionFrom(src *host, fraction float64) error {
	return h.run("iptables", "-w", "-A", "INPUT", "-s", src.address, "-m", "statistic", "--mode", "random",
		"--probability", strconv.FormatFloat(fraction, 'f', 3, 64), "-j", "DROP")
}

// slow delays the host's outgoing packets with netem, or with a bandwidth limit if the kernel lacks netem.
func (h *host) slow() error {
	if h.run("tc", "qdisc", "replace", "dev", "eth0", "root", "netem", "delay", "60ms", "40ms", "loss", "2%") == nil {
		return nil
	}
	return h.run("tc", "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", "400kbit", "burst", "4kb", "latency", "500ms")
}

// heal removes all network faults from the host.
func (h *host) heal() error {
	_ = h.run("tc", "qdisc", "del", "dev", "eth0", "root") // there may be none
	return h.run("iptables", "-w", "-F")
}

// cleanupScript kills the processes in the namespaces named lictor-$1-* and deletes the namespaces, which also removes their links.
const cleanupScript = `
for n in $(ip netns list | awk '{print $1}' | grep "^lictor-$1-"); do
  kill -9 $(ip netns pids "$n") 2>/dev/null
  ip netns del "$n"
done`

// startJanitor starts a process that runs cleanupScript when its standard input is closed. Because it is a separate process, it
// also cleans up after a panic or SIGKILL.
func (n *network) startJanitor(t *testing.T) {
	t.Helper()
	janitor := exec.Command("sh", "-c", "read _; "+cleanupScript, "janitor", strconv.Itoa(os.Getpid()))
	janitor.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	stdin, err := janitor.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := janitor.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = stdin.Close()
		if err := janitor.Wait(); err != nil {
			t.Errorf("clean up: %v", err)
		}
	})
}

// sweep removes the namespaces of earlier runs whose test process and janitor were both killed.
func sweep(t *testing.T) {
	t.Helper()
	all, err := filepath.Glob("/run/netns/lictor-*-net")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range all {
		var pid int
		if _, err := fmt.Sscanf(filepath.Base(path), "lictor-%d-net", &pid); err != nil {
			continue
		}
		if unix.Kill(pid, 0) == nil {
			continue
		}
		proccluster.Run(t, "sh", "-c", cleanupScript, "sweep", strconv.Itoa(pid))
	}
}
