//go:build e2e

package wine

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

func TestWindows(t *testing.T) {
	w := newPrefix(t)
	for name, test := range map[string]func(*testing.T, prefix){
		"dev": testDev, "commands": testCommands, "client": testClient, "service": testService, "unsupported": testUnsupported,
		"shortcut": testShortcut, "kills": testKills, "mixed": testMixed, "encryption": testEncryption, "storage": testStorage,
		"server-service": testServerService,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, w)
		})
	}
}

func startDev(t *testing.T, w prefix, name, extra string) agent {
	a := w.configure(t, name, extra)
	w.start(t, exe, "agent", "-dev", `-config-file=C:\`+name+".hcl")
	a.await(t, "health/state/passing", "serfHealth")
	return a
}

func startLinuxServer(t *testing.T, w prefix, name string) agent {
	// A long probe interval keeps the failure detector out of these tests.
	a := w.configure(t, name, `gossip_lan { probe_interval = "10s", probe_timeout = "5s" }`)
	start(t, proccluster.Command{Path: proccluster.Binary(), Args: []string{"agent", "-dev", "-config-file=" + w.path(name+".hcl")}})
	a.await(t, "health/state/passing", "serfHealth")
	return a
}

func testDev(t *testing.T, w prefix) {
	a := startDev(t, w, "dev", `log_file = "C:\\logs\\", log_rotate_bytes = 200`)
	w.start(t, exe, "kv", "put", a.flag(), "key", "saved").expect(t, 0, "Success")
	w.start(t, exe, "snapshot", "save", a.flag(), `C:\dev.snap`).expect(t, 0, "Saved")
	a.put(t, "kv/key", "changed")
	w.start(t, exe, "snapshot", "restore", a.flag(), `C:\dev.snap`).expect(t, 0, "Restored")
	w.start(t, exe, "kv", "get", a.flag(), "key").expect(t, 0, "saved")

	for _, network := range []string{"udp", "tcp"} {
		client := dns.Client{Net: network, Timeout: timeout}
		response, _, err := client.Exchange(new(dns.Msg).SetQuestion("dev.node.consul.", dns.TypeA), a.dns)
		proccluster.Must(t, err)
		if !strings.Contains(fmt.Sprint(response.Answer), "127.0.0.1") {
			t.Errorf("DNS over %s: %v", network, response)
		}
	}
	if rotated, _ := filepath.Glob(w.path("logs/consul-*.log")); len(rotated) == 0 {
		t.Error("the log was not rotated")
	}
}

func testCommands(t *testing.T, w prefix) {
	a := startDev(t, w, "commands", `watches = [{ type = "nodes", handler = "echo \"a b\"> \"C:\\watch out\"" }]`)
	await(t, `"a b"`, func() string { return w.read("watch out") })
	w.start(t, exe, "lock", a.flag(), "lock", `echo "held=%CONSUL_LOCK_HELD%"`).expect(t, 0, `"held=true"`)
	w.write(t, "script", "@echo %OS%\r\n")
	script := w.command("wine", exe, "exec", a.flag(), "-wait=10s", "-").WithInput(w.path("script"))
	for _, p := range []process{start(t, script), w.start(t, exe, "exec", a.flag(), "-wait=10s", "echo %OS%")} {
		p.expect(t, 0, "Windows_NT")
	}

	expectTreeKilled(t, func(line string) {
		a.put(t, "agent/check/register", fmt.Sprintf(`{"Name":"hang","Interval":"1s","Timeout":"1h","Args":["cmd","/c",%q]}`, line))
	}, func() {
		a.put(t, "agent/check/deregister/hang", "")
	})
	var lock process
	expectTreeKilled(t, func(line string) {
		lock = w.start(t, exe, "lock", a.flag(), "lost", line)
	}, func() {
		proccluster.Must(t, a.Call(http.MethodDelete, "/v1/kv/lost?recurse", nil, nil))
	})
	lock.wait(t)
}

// expectTreeKilled gives run a shell command that hangs on a connection, and expects stop to kill it.
func expectTreeKilled(t *testing.T, run func(line string), stop func()) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	proccluster.Must(t, err)
	defer l.Close()
	run(fmt.Sprintf("%s kv get -http-addr=%s key", exe, l.Addr()))
	proccluster.Must(t, l.SetDeadline(time.Now().Add(timeout)))
	conn, err := l.Accept()
	proccluster.Must(t, err)
	defer conn.Close()
	if countProcesses(l.Addr().String()) < 2 {
		t.Fatal("found no shell with a child process")
	}
	stop()
	await(t, "processes=0", func() string { return fmt.Sprint("processes=", countProcesses(l.Addr().String())) })
}

// countProcesses counts the host's processes whose command line contains text. A closed connection would be simpler
// evidence of a kill, but Wine 8 can keep the socket of a killed process open.
func countProcesses(text string) (n int) {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range paths {
		if line, err := os.ReadFile(path); err == nil && strings.Contains(string(line), text) {
			n++
		}
	}
	return n
}

func testClient(t *testing.T, w prefix) {
	server := startLinuxServer(t, w, "linux1")
	a := w.configure(t, "client", fmt.Sprintf(`data_dir = "C:\\client data", retry_join = [%q]`, server.serf))
	args := []string{exe, "agent", `-config-file=C:\client.hcl`}
	client := w.start(t, args...)
	proccluster.Must(t, client.WaitLog("agent running"))

	// The ID is not a valid file name. The second registration replaces the persisted file.
	w.write(t, "check.cmd", "@if exist C:\\healthy (echo recovered& exit 0)\r\n@echo degraded\r\n@exit 1\r\n")
	for _, tag := range []string{"first", "second"} {
		a.put(t, "agent/service/register", `{"ID":"NUL:<web>*","Name":"web","Tags":["`+tag+`"],"Check":{"Interval":"1s","Args":["C:\\check.cmd"]}}`)
	}
	server.await(t, "health/state/warning", "degraded")
	w.start(t, args...).expect(t, 1, "in use by another agent")

	id := w.read("client data/node-id")
	if id == "" {
		t.Fatal("the node ID was not persisted")
	}
	client.Kill()
	w.write(t, "healthy", "")
	client = w.start(t, args...)
	a.await(t, "agent/self", id)
	a.await(t, "agent/services", "second")
	server.await(t, "health/state/passing", "recovered")

	proccluster.Must(t, client.Signal(syscall.SIGINT)) // Wine delivers it as Ctrl+C
	client.expect(t, 0, "")
	server.await(t, "agent/members?pretty", statusLeft)
}

const statusLeft = `"Status": 3`

func testService(t *testing.T, w prefix) {
	server := startLinuxServer(t, w, "linux2")
	a := w.configure(t, "service", fmt.Sprintf(`data_dir = "C:\\service", pid_file = "C:\\service.pid", retry_join = [%q]`, server.serf))
	w.start(t, "sc", "create", "lictor", "binPath=", exe+` agent -config-file=C:\service.hcl`).expect(t, 0, "")
	w.start(t, "sc", "create", "idle", "binPath=", exe).expect(t, 0, "")
	w.start(t, "sc", "start", "lictor").expect(t, 0, "")
	a.await(t, "catalog/nodes", `"service"`)
	for _, name := range []string{"lictor", "idle", "absent"} {
		a.put(t, "agent/check/register", fmt.Sprintf(`{"Name":%q,"OSService":%[1]q,"Interval":"1s"}`, name))
	}
	server.await(t, "health/state/passing", `\"lictor\" is running`)
	a.await(t, "agent/checks", `\"idle\" is not running: stopped`)
	a.await(t, "agent/checks", `open service \"absent\"`)

	w.start(t, "sc", "stop", "lictor").expect(t, 0, "")
	server.await(t, "agent/members?pretty", statusLeft)
	await(t, `pid=""`, func() string { return fmt.Sprintf("pid=%q", w.read("service.pid")) })
}

func testUnsupported(t *testing.T, w prefix) {
	w.configure(t, "unsupported", `data_dir = "C:\\unsupported"`)
	w.start(t, exe, "agent", `-config-file=C:\unsupported.hcl`, "-syslog").expect(t, 1, "syslog is not supported")
}

// testShortcut starts the agent from a copy of cmd.exe with the name of Windows Explorer, which is the parent of a shortcut's target.
func testShortcut(t *testing.T, w prefix) {
	// Wine would load its own explorer.exe in place of a file with this marker.
	w.write(t, "explorer.exe", strings.Replace(w.read("windows/system32/cmd.exe"), "Wine builtin DLL", strings.Repeat(" ", 16), 1))
	a := w.configure(t, "shortcut", "")
	w.start(t, `C:\explorer.exe`, "/c", exe, "agent", "-dev", `-config-file=C:\shortcut.hcl`)
	a.await(t, "health/state/passing", "serfHealth")
}
