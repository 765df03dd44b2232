//go:build e2e && linux

package mistakes

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/proccluster"
)

const rootToken = "11111111-2222-3333-4444-555555555555"

// acls returns the settings that enable ACLs and deny by default, with tokens such as {"agent": rootToken}. The test's own
// requests and commands use rootToken, unless it changes the host's Token.
func acls(tokens object) object {
	all := object{"initial_management": rootToken}
	for name, token := range tokens {
		all[name] = token
	}
	return object{"acl": object{"enabled": true, "default_policy": "deny", "tokens": all}}
}

// A host is a namespace with one agent, whose API listens on the host's loopback address.
type host struct {
	*proccluster.Agent
	*namespace
	site    *site
	address string
}

// host creates the host "hN" with the address 10.0.0.N, and does not start its agent. All but host 1 join host 1.
func (s *site) host(n int, settings ...object) *host {
	s.t.Helper()
	name := fmt.Sprint("h", n)
	h := &host{Agent: proccluster.NewAgent(s.t, name), namespace: newNamespace(s.t), site: s, address: fmt.Sprint("10.0.0.", n)}
	s.bridge.sh("ip link add " + name + " up master lan type veth peer name eth0 netns " + h.path)
	h.sh("ip address add "+h.address+"/24 dev eth0", "ip link set eth0 up")

	// The host's resolver is on its own loopback address, where nothing listens.
	resolver := filepath.Join(h.WorkDir, "resolv.conf")
	proccluster.Must(s.t, os.WriteFile(resolver, []byte("nameserver 127.0.0.1\n"), 0o600))
	h.Wrapper = []string{"nsenter", "--net=" + h.path, "unshare", "--mount", "sh", "-ec",
		`[ ! -e /etc/resolv.conf ] || mount --bind "$0" /etc/resolv.conf; exec "$@"`, resolver}
	h.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + h.WorkDir, "SHELL=/bin/sh", "NO_COLOR=1"}
	h.Ports = map[string]int{"http": 8500, "dns": 8600, "server": 8300, "serf_lan": 8301, "serf_wan": 8302, "grpc": 8502}
	h.API = proccluster.NewAPI("http://127.0.0.1:8500", nil)
	h.HTTP.Transport.(*http.Transport).DialContext = h.dial
	h.Set(object{"bind_addr": h.address, "retry_interval": "2s"})
	if n != 1 {
		h.Set(object{"retry_join": []string{"10.0.0.1"}})
	}
	for _, more := range settings {
		h.Set(more)
	}
	return h
}

// server starts a server on a new host. Unless the settings say otherwise, it expects no other server.
func (s *site) server(n int, settings ...object) *host {
	s.t.Helper()
	return s.host(n, append([]object{{"server": true, "bootstrap_expect": 1}}, settings...)...).start()
}

// client starts a client agent on a new host.
func (s *site) client(n int, settings ...object) *host {
	s.t.Helper()
	return s.host(n, settings...).start()
}

// start kills the agent if it runs, starts it with further settings, and waits until its API listens.
func (h *host) start(settings ...object) *host {
	h.t.Helper()
	for _, more := range settings {
		h.Set(more)
	}
	if h.Settings["acl"] != nil && h.Token == "" {
		h.Token = rootToken
	}
	proccluster.Must(h.t, h.Restart())
	proccluster.Must(h.t, h.Await(proccluster.Timeout, func() error {
		conn, err := h.dial(h.t.Context(), "tcp", "127.0.0.1:8500")
		if err != nil {
			return err
		}
		return conn.Close()
	}))
	return h
}

// ready waits until the agent reaches a leader and its node is in the catalog.
func (h *host) ready() *host {
	h.t.Helper()
	proccluster.Must(h.t, h.WaitReady())
	return h
}

// put sends a PUT request that must succeed.
func (h *host) put(path string, body any) {
	h.t.Helper()
	proccluster.Must(h.t, h.Call("PUT", path, body, nil))
}

func (h *host) problems() (problems []problem.Problem, err error) {
	err = h.Call("GET", "/v1/agent/problems", nil, &problems)
	return problems, err
}

// logLines returns the agent's log. The indented lines of a value are appended to the line that they continue.
func (h *host) logLines() []string {
	return strings.Split(strings.ReplaceAll(h.Log(), "\n  ", " "), "\n")
}

// lictor runs a command on a terminal, where hints appear, and returns its output. Any exit code is accepted.
func (h *host) lictor(arguments string) string {
	h.t.Helper()
	command := h.CLI("-qec", `"$LICTOR" `+arguments, "/dev/null")
	command.Path, command.Env = "script", append(command.Env, "LICTOR="+h.Path)
	output, err := command.Run()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		proccluster.Must(h.t, err)
	}
	return strings.ReplaceAll(output, "\r\n", "\n")
}
