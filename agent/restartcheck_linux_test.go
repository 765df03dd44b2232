package agent

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"lictor/internal/test/kit/testport"
)

func TestRestartTriesAddressesAndPaths(t *testing.T) {
	if testport.OneLoopbackAddress() {
		t.Skip("needs more than one loopback address")
	}
	t.Chdir(t.TempDir())
	const running = `addresses { http = "127.0.0.1 unix://http.sock" } pid_file = "pid" log_file = "agent.log"`
	s, err := newTestAgent(t, serverHCL(t, "data"), running)
	if err == nil {
		err = s.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer s.Stop()
	taken, udpTaken := freePort(t), freePort(t)
	for _, err := range []error{os.WriteFile("file", nil, 0o600), os.Symlink(".", "link"), os.Mkdir("locked", 0o700), syscall.Mkfifo("pipe.log", 0o600)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	tcp, errTCP := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", taken))
	samePort, errSame := net.Listen("tcp", fmt.Sprintf("127.0.0.2:%d", s.Cfg.Network.Ports.HTTP))
	udp, errUDP := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", udpTaken))
	unix, errUnix := net.Listen("unix", "other.sock")
	unlock, errLock := LockDir("locked")
	if err := errors.Join(errTCP, errSame, errUDP, errUnix, errLock); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = errors.Join(tcp.Close(), samePort.Close(), udp.Close(), unix.Close(), unlock()) }()

	for _, c := range []struct{ hcl, refusal string }{
		{``, ""},
		{`client_addr = "0.0.0.0"`, ""},
		{`bind_addr = "127.0.0.3"`, ""},
		{`data_dir = "link/data" addresses { http = "unix://link/http.sock" }`, ""},
		{`data_dir = "new/data" log_file = "logs/" pid_file = "logs/pid" addresses { http = "unix://new/data/http.sock" }`, ""},
		{`log_file = "pipe.log" pid_file = "/dev/null" unix_sockets { mode = "0600" }`, ""},
		{fmt.Sprintf(`ports { http = %d dns = %d }`, s.Cfg.Network.Ports.DNS, s.Cfg.Network.Ports.HTTP), ""},
		{fmt.Sprintf(`ports { grpc = %d http = %d }`, taken, udpTaken), ""},
		{fmt.Sprintf(`server = false bootstrap = false ports { server = %d }`, taken), ""},
		{fmt.Sprintf(`ports { server = %d }`, taken), "ports.server"},
		{fmt.Sprintf(`ports { dns = %d }`, udpTaken), "ports.dns"},
		{`client_addr = "192.0.2.1"`, "not assigned to this host"},
		{`bind_addr = "192.0.2.1"`, "not assigned to this host"},
		{`addresses { http = "127.0.0.2" }`, "another process"},
		{`addresses { http = "unix://other.sock" }`, "another process"},
		{`addresses { http = "unix://missing/http.sock" }`, "missing/http.sock"},
		{`log_file = "file/agent.log"`, "log file"},
		{`pid_file = "missing/pid"`, "pid_file"},
		{`data_dir = "file/data"`, "data_dir"},
		{`data_dir = "locked"`, "in use by another agent"},
		{`audit { enabled = true sink "a" { type = "file" path = "file/audit.json" rotate_duration = "1h" } }`, "audit.sink"},
	} {
		s.configure(running, c.hcl)
		if _, err := s.load(""); err != nil {
			t.Errorf("%s: %v", c.hcl, err)
		}
		if err := (process{s.Agent}).checkStartup(); (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%s: got %v, want %q", c.hcl, err, c.refusal)
		}
	}
	if !socketInUse("http.sock") || !socketInUse("other.sock") || read(t, "pid") != fmt.Sprint(os.Getpid()) {
		t.Error("the checks changed a socket or the PID file")
	}
	s.configure(running)
	if err := errors.Join(os.Remove("data/lock"), os.Mkdir("data/lock", 0o700)); err != nil { // not even root can open that for writing
		t.Fatal(err)
	}
	if err := (process{s.Agent}).checkStartup(); !strings.Contains(fmt.Sprint(err), "data_dir") {
		t.Errorf("an unchanged data_dir that is not writable: %v", err)
	}
}
