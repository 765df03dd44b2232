//go:build e2e && linux

package calendar

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lictor/internal/test/kit/movedclock"
	"lictor/internal/test/kit/proccluster"
)

// A host is a machine with its own address, clocks, /etc, /run, /var/lib and /var/backups. It shares all other files with the test.
type host struct {
	*namespace
	site       *site
	cluster    *cluster // nil for a host that belongs to none
	name, addr string
	root       string // holds its own directories
	clock      *movedclock.Clock
	env        []string // of its commands and programs, in addition to the clock and its cluster's token

	agent    *proccluster.Process   // lictor agent -config-dir=/etc/lictor.d
	programs []*proccluster.Process // started and stopped with the host

	state   state
	skew    time.Duration // of its wall clock
	offAt   time.Time     // when it last lost power
	booting bool          // its programs are started again if they exit, until the next check has passed
}

type state int

const (
	running state = iota
	poweredOff
	suspended
)

// newHost boots a host that has the package installed, and does not start its agent.
func (s *site) newHost(name, addr string) *host {
	s.t.Helper()
	h := &host{site: s, name: name, addr: addr, root: s.t.TempDir()}
	script := "echo " + name + " >/proc/sys/kernel/hostname"
	for _, dir := range []string{"/bin", "/home", "/etc/lictor.d", "/run", "/var/lib", "/var/backups"} {
		s.must(os.MkdirAll(h.path(dir), 0o755))
	}
	for _, dir := range []string{"/run", "/var/lib", "/var/backups", "/etc"} {
		script += fmt.Sprintf("\nmount -n --bind '%s' %s", h.path(dir), dir)
	}
	s.must(os.Symlink(movedclock.Binary(), h.path("/bin/lictor")))
	s.must(os.Link(s.dnsFile, h.path("/etc/hosts")))
	h.write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
	h.write("/etc/lictor.d/0-defaults.hcl", "data_dir = \"/var/lib/lictor\"\n")
	h.clock = movedclock.New(s.t, h.path("/clock"), s.offset)

	h.namespace = newNamespace(s.t, h.String(), script)
	s.router.ip(fmt.Sprintf("link add %s up master lan type veth peer name eth0 netns %s", h.link(), h.pid))
	h.ip("address add " + addr + "/8 dev eth0 && ip link set eth0 up")
	h.agent = proccluster.NewProcess(s.t, h.String(), h.command("lictor", "agent", "-config-dir=/etc/lictor.d"))
	s.hosts = append(s.hosts, h)
	return h
}

func (h *host) String() string { return h.name + " (" + h.addr + ")" }

// link returns the name of the host's port on the router's bridge.
func (h *host) link() string { return "veth" + h.pid }

// path returns the path under which the test and all hosts can use one of the host's own files. Its commands run in path("/home").
func (h *host) path(name string) string { return filepath.Join(h.root, name) }

func (h *host) write(name, text string) {
	h.site.t.Helper()
	h.site.must(os.WriteFile(h.path(name), []byte(text), 0o600))
}

// configure writes settings to /etc/lictor.d/NAME.json. They take effect when the agent starts or reloads.
func (h *host) configure(name string, settings object) {
	h.t.Helper()
	text, err := json.Marshal(settings)
	h.site.must(err)
	h.write("/etc/lictor.d/"+name+".json", string(text))
}

// command returns a command that runs on the host with its clocks, and with its cluster's management token.
func (h *host) command(program string, args ...string) proccluster.Command {
	env := []string{"PATH=" + h.path("/bin") + ":" + os.Getenv("PATH"), "HOME=" + h.path("/home"), "TZ=UTC", h.clock.Env()}
	if h.cluster != nil {
		env = append(env, "CONSUL_HTTP_TOKEN="+h.cluster.token)
	}
	wrapper := []string{"nsenter", "--target", h.pid, "--net", "--mount", "--uts", "env", "-C", h.path("/home")}
	return proccluster.Command{Wrapper: wrapper, Path: program, Args: args, Env: slices.Concat(env, h.env)}
}

// run runs a shell script, such as "lictor troubleshoot leader", and returns its trimmed standard output and error.
func (h *host) run(script string) (string, error) {
	output, err := h.command("bash", "-eo", "pipefail", "-c", script).Run()
	return strings.TrimSpace(output), err
}

// sh is run for a script that must succeed.
func (h *host) sh(script string) string {
	h.t.Helper()
	output, err := h.run(script)
	h.site.must(err)
	return output
}

// start runs a program, such as a proxy, whenever the host is on.
func (h *host) start(name string, command proccluster.Command) *proccluster.Process {
	h.t.Helper()
	p := proccluster.StartProcess(h.t, name+" on "+h.String(), command)
	h.programs, h.booting = append(h.programs, p), true
	return p
}

// supervise starts the programs that have exited while the host boots. A proxy exits if its agent is not ready.
func (h *host) supervise() {
	for _, p := range h.programs {
		if h.booting && h.state == running && !p.Running() {
			_, err := p.Wait(time.Second) // makes the exit an expected one
			h.site.must(err)
			h.site.must(p.Start())
		}
	}
}

// client returns an HTTP client that connects from the host, with a new connection for each request. It verifies no certificate, because the test
// has the real clock.
func (h *host) client(url string) *proccluster.API {
	transport := &http.Transport{DialContext: h.dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	return &proccluster.API{URL: url, HTTP: &http.Client{Timeout: 15 * time.Second, Transport: transport}}
}

// api returns a client for the host's agent, with its cluster's management token.
func (h *host) api() *proccluster.API {
	return h.client("https://127.0.0.1:8501").WithToken(h.cluster.token)
}
