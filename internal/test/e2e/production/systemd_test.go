//go:build e2e && linux

package production

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const notifySocket = "/run/systemd/notify"

// A systemd executes the systemctl commands of one host.
type systemd struct {
	host      *host
	processes map[string]*proccluster.Process // by unit name
	ready     atomic.Int64                    // counts READY=1 notifications
	// restarts is incremented when a restart of a unit begins and when it ends, so it is odd in between.
	restarts atomic.Int64
	// inPlace makes a reload count as a restart, because lictor restart sends the same notifications.
	inPlace atomic.Bool

	mu sync.Mutex // serializes commands
}

// startSystemd serves the host's control and notification sockets until the test ends.
func startSystemd(t *testing.T, h *host) *systemd {
	s := &systemd{host: h, processes: map[string]*proccluster.Process{}}
	for _, name := range []string{"lictor", "prometheus"} {
		s.processes[name] = proccluster.NewProcess(t, name+" on "+h.addr, proccluster.Command{})
	}
	control, err := net.Listen("unix", h.path("/run/systemd/private"))
	proccluster.Must(t, err)
	server := &http.Server{Handler: s}
	t.Cleanup(func() { server.Close() })
	go server.Serve(control)

	notifications, err := net.ListenPacket("unixgram", h.path(notifySocket))
	proccluster.Must(t, err)
	t.Cleanup(func() { notifications.Close() })
	proccluster.Must(t, os.Chmod(h.path(notifySocket), 0o777))
	go func() {
		message := make([]byte, 4096)
		restarting := false
		for {
			n, _, err := notifications.ReadFrom(message)
			if err != nil {
				return
			}
			ready := strings.Contains(string(message[:n]), "READY=1")
			if ready {
				s.ready.Add(1)
			}
			if (restarting && ready) || (!restarting && s.inPlace.Load() && string(message[:n]) == "RELOADING=1") {
				restarting = !restarting
				s.restarts.Add(1)
			}
		}
	}()
	return s
}

// ServeHTTP takes the arguments of systemctl as the request's body.
func (s *systemd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	args, err := io.ReadAll(r.Body)
	if err == nil {
		err = s.systemctl(strings.Fields(string(args)))
	}
	if err != nil {
		http.Error(w, fmt.Sprintf("systemctl %s: %v", args, err), http.StatusInternalServerError)
	}
}

func (s *systemd) systemctl(args []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Equal(args, []string{"daemon-reload"}) {
		return nil // each command reads the unit's files
	}
	if len(args) < 2 {
		return errors.New("no unit named")
	}
	verb, name := strings.Join(args[:len(args)-1], " "), strings.TrimSuffix(args[len(args)-1], ".service")
	u, err := readUnit(s.host, name)
	p := s.processes[name]
	if err != nil || p == nil {
		return fmt.Errorf("unit %s not found: %w", name, err)
	}
	switch verb {
	case "start", "enable --now":
		return s.start(u, p)
	case "start --no-block", "enable --now --no-block":
		u["Type"] = nil
		return s.start(u, p)
	case "stop", "disable --now":
		return stopUnit(p)
	case "restart":
		s.restarts.Add(1)
		defer s.restarts.Add(1)
		return errors.Join(stopUnit(p), s.start(u, p))
	case "reload":
		_, err := u.command(s.host, fmt.Sprintf("env MAINPID=%d", p.PID()), u["ExecReload"]).Run()
		return err
	case "is-active --quiet":
		if !p.Running() {
			return errors.New("inactive")
		}
		return nil
	}
	return errors.New("the stand-in does not support this command")
}

func (s *systemd) start(u unit, p *proccluster.Process) error {
	if p.Running() {
		return nil
	}
	before := s.ready.Load()
	p.Command = u.command(s.host, "exec", u["ExecStart"])
	if err := p.Start(); err != nil || u.get("Type") != "notify" {
		return err
	}
	return p.Await(proccluster.Timeout, func() error {
		if s.ready.Load() == before {
			return errors.New("no READY=1")
		}
		return nil
	})
}

// stopUnit also accepts a process that has exited by itself, as an agent does after lictor leave.
func stopUnit(p *proccluster.Process) error {
	if p.Starts() == 0 || p.Stop() == nil {
		return nil
	}
	code, err := p.Wait(proccluster.Timeout)
	if err == nil && code != 0 {
		return fmt.Errorf("%s ended with code %d", p.Name, code)
	}
	return err
}

// A unit has the values of each key of a unit file and its drop-ins.
type unit map[string][]string

func readUnit(h *host, name string) (unit, error) {
	dropIns, err := filepath.Glob(h.path("/etc/systemd/system/" + name + ".service.d/*.conf"))
	if err != nil {
		return nil, err
	}
	u := unit{}
	for _, file := range append([]string{h.path("/usr/lib/systemd/system/" + name + ".service")}, dropIns...) {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
				u[key] = append(u[key], value)
			}
		}
	}
	return u, nil
}

func (u unit) get(key string) string {
	if values := u[key]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// command runs each of lines as the unit's user, with the unit's view of the file system. The prefix precedes each.
func (u unit) command(h *host, prefix string, lines []string) proccluster.Command {
	user := u.get("User")
	group := cmp.Or(u.get("Group"), user)
	script := []string{"cd /"}
	writable := strings.Fields(strings.Join(u["ReadWritePaths"], " "))
	for key, parent := range map[string]string{"StateDirectory": "/var/lib/", "LogsDirectory": "/var/log/", "RuntimeDirectory": "/run/"} {
		if name := u.get(key); name != "" {
			script = append(script, fmt.Sprintf("install -d -o %s -g %s -m %s %s", user, group, cmp.Or(u.get(key+"Mode"), "755"), parent+name))
			writable = append(writable, parent+name)
		}
	}
	if u.get("ProtectSystem") == "strict" {
		for _, path := range writable {
			path, optional := strings.CutPrefix(path, "-")
			script = append(script, fmt.Sprintf("mount --bind %s %[1]s || %t", path, optional))
		}
		script = append(script, "for dir in /etc /usr /var /run; do mount -o remount,bind,ro $dir; done")
	}
	script = append(script, "umask "+cmp.Or(u.get("UMask"), "022"))
	for _, line := range lines {
		script = append(script, fmt.Sprintf("%s setpriv --reuid %s --regid %s --init-groups --no-new-privs %s", prefix, user, group, line))
	}
	command := h.command("unshare", "--mount", "sh", "-ec", strings.Join(script, "\n"))
	command.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "NOTIFY_SOCKET=" + notifySocket}
	return command
}
