//go:build e2e && linux

package production

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const bridge = "site0"

// A host is a machine with its own address, /etc, /usr, /var and /run. It shares all other directories, such as /tmp, with the test.
type host struct {
	addr    string
	pid     string // of the process that holds the namespaces open
	systemd *systemd
}

// startNetwork creates the bridge that connects the hosts, and gives the test the administrator's address on it.
func startNetwork(t *testing.T) {
	ip(t, "link set lo up")
	// A bridge without an address of its own takes that of a port, and changes it when hosts come and go.
	ip(t, "link add "+bridge+" address 02:00:00:00:00:01 type bridge")
	t.Cleanup(func() { ip(t, "link delete "+bridge) })
	ip(t, "address add "+adminAddr+"/8 dev "+bridge)
	ip(t, "link set "+bridge+" up")
}

func ip(t *testing.T, args string) {
	t.Helper()
	proccluster.Run(t, "ip", strings.Fields(args)...)
}

// hostName returns the manual's name for a host: 10.0.0.1 is server-1, and 10.0.0.11 is client-1.
func hostName(addr string) string {
	switch n := netip.MustParseAddr(addr).As4()[3]; {
	case n <= 10:
		return fmt.Sprint("server-", n)
	case n < 20:
		return fmt.Sprint("client-", n-10)
	default:
		return fmt.Sprint("host-", n)
	}
}

// startHost boots an empty host on the bridge. It exists until the test ends.
func startHost(t *testing.T, addr, hostsFile string) *host {
	boot := proccluster.StartProcess(t, "host "+addr, proccluster.Command{
		Wrapper: []string{"unshare", "--net", "--mount", "--uts"},
		Path:    "testdata/boot",
		Args:    []string{hostName(addr), t.TempDir(), hostsFile},
	})
	proccluster.Must(t, boot.WaitLog("booted"))
	h := &host{addr: addr, pid: strconv.Itoa(boot.PID())}
	ip(t, fmt.Sprintf("link add veth%s up master %s type veth peer name eth0 netns %[1]s", h.pid, bridge))
	h.run(t, "ip address add "+addr+"/8 dev eth0 && ip link set eth0 up")
	h.systemd = startSystemd(t, h)
	return h
}

// command returns a command that runs as root on the host. The program replaces the wrapper, so it receives the signals.
func (h *host) command(path string, args ...string) proccluster.Command {
	enter := `exec nsenter --target "$0" --net --mount --uts env -C "$PWD" "$@"`
	return proccluster.Command{Wrapper: []string{"sh", "-c", enter, h.pid}, Path: path, Args: args}
}

// run runs a shell script that must succeed, and returns its trimmed output.
func (h *host) run(t *testing.T, script string) string {
	t.Helper()
	output, err := h.command("bash", "-ec", script).Run()
	proccluster.Must(t, err)
	return strings.TrimSpace(output)
}

// path returns the path under which the test can read and write a file of the host.
func (h *host) path(name string) string { return filepath.Join("/proc", h.pid, "root", name) }

// agent returns the process of the host's lictor.service. After Kill, Start starts it again.
func (h *host) agent() *proccluster.Process { return h.systemd.processes["lictor"] }
