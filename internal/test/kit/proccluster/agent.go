package proccluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/testport"
)

// An Agent is a process that runs "agent" with the binary in Path. It keeps its ports and data directory across restarts.
//
// Each start writes Settings, Ports and HCL to files in WorkDir and replaces Args. API.URL is not derived again: whoever changes
// the HTTP port or client_addr, or enables HTTPS, also sets API. For an agent with configuration files of its own, set Settings to
// nil and name the files in Flags.
type Agent struct {
	*Process
	*API
	// WorkDir holds the configuration files, the log and, by default, the data directory.
	WorkDir string
	// Settings is the JSON configuration. It starts with node_name, data_dir, bind_addr and a short retry_interval.
	Settings map[string]any
	// Ports is the ports block, unless Settings has one. It starts with reserved ports for http, dns, server, serf_lan and serf_wan,
	// and with grpc and grpc_tls disabled.
	Ports map[string]int
	// HCL overrides Settings.
	HCL string
	// Flags follow the configuration files on the command line.
	Flags []string

	releases []func() // of reserved ports
}

// OpenAgent configures a client agent that runs Binary() on loopback, and does not start it. It creates dir as the agent's
// WorkDir. The caller must call Close.
func OpenAgent(name, dir string) (*Agent, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	a := &Agent{
		WorkDir:  dir,
		Settings: map[string]any{"node_name": name, "data_dir": filepath.Join(dir, "data"), "bind_addr": "127.0.0.1", "retry_interval": "300ms"},
		Ports:    map[string]int{"grpc": -1, "grpc_tls": -1},
	}
	a.Process = &Process{Command: Command{Path: Binary()}, Name: name, LogPath: filepath.Join(dir, "log"), prepare: a.prepare}
	if err := a.ReservePorts("http", "dns", "server", "serf_lan", "serf_wan"); err != nil {
		a.Close()
		return nil, err
	}
	a.API = NewAPI("http://"+a.Addr("http"), nil)
	return a, nil
}

// NewAgent is OpenAgent in a temporary directory, followed by Set for each of settings. It supervises the agent until the test ends.
func NewAgent(t TB, name string, settings ...map[string]any) *Agent {
	t.Helper()
	a, err := OpenAgent(name, t.TempDir())
	Must(t, err)
	t.Cleanup(a.Close)
	Supervise(t, a.Process)
	for _, s := range settings {
		a.Set(s)
	}
	return a
}

// Close kills the agent and releases its ports. It leaves WorkDir in place.
func (a *Agent) Close() {
	a.Kill()
	a.closeIdleConnections()
	for _, release := range a.releases {
		release()
	}
	a.releases = nil
}

// Set replaces top-level keys of Settings.
func (a *Agent) Set(settings map[string]any) { maps.Copy(a.Settings, settings) }

// ReservePorts gives each of the named ports, such as "https" or "grpc", a free number.
func (a *Agent) ReservePorts(names ...string) error {
	for _, name := range names {
		port, release, err := testport.Acquire()
		if err != nil {
			return err
		}
		a.Ports[name], a.releases = port, append(a.releases, release)
	}
	return nil
}

// Addr returns the host and number of a named port. The host is bind_addr or client_addr of Settings, or else 127.0.0.1.
func (a *Agent) Addr(port string) string {
	key := "client_addr"
	if port == "server" || port == "serf_lan" || port == "serf_wan" {
		key = "bind_addr"
	}
	host, _ := a.Settings[key].(string)
	if host == "" || host == "0.0.0.0" {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, strconv.Itoa(a.Ports[port]))
}

// Addrs returns the address of a named port for each agent.
func Addrs(port string, agents ...*Agent) []string {
	addrs := make([]string, len(agents))
	for i, a := range agents {
		addrs[i] = a.Addr(port)
	}
	return addrs
}

func (a *Agent) prepare() error {
	a.closeIdleConnections() // they lead to the previous run
	a.Args = []string{"agent"}
	if a.Settings != nil {
		a.Args = append(a.Args, "-config-file="+filepath.Join(a.WorkDir, "agent.json"))
	}
	if a.HCL != "" {
		a.Args = append(a.Args, "-config-file="+filepath.Join(a.WorkDir, "agent.hcl"))
	}
	a.Args = append(a.Args, a.Flags...)
	return a.WriteConfig()
}

func (a *Agent) closeIdleConnections() {
	if a.API != nil {
		a.HTTP.CloseIdleConnections()
	}
}

// WriteConfig writes the configuration files, as each start does. Call it before a reload.
func (a *Agent) WriteConfig() error {
	settings := map[string]any{"ports": a.Ports}
	maps.Copy(settings, a.Settings)
	text, err := json.MarshalIndent(settings, "", "  ")
	if err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(a.WorkDir, "agent.json"), text, 0o600),
		os.WriteFile(filepath.Join(a.WorkDir, "agent.hcl"), []byte(a.HCL), 0o600))
}

// WaitReady waits until ready.Check passes and the agent's node is alive in the catalog. It writes nothing. With ACLs, Token needs
// read access to the node.
func (a *Agent) WaitReady() error {
	return a.Await(Timeout, func() error {
		if err := ready.Check(a.Body); err != nil {
			return err
		}
		var checks []struct{ CheckID, Status string }
		if err := a.Call("GET", "/v1/health/node/"+a.Name+"?consistent", nil, &checks); err != nil {
			return err
		}
		for _, c := range checks {
			if c.CheckID == "serfHealth" && c.Status == "passing" {
				return nil
			}
		}
		return fmt.Errorf("the node is not alive in the catalog: checks are %v", checks)
	})
}

// IsLeader reports whether the agent names its own RPC address as the leader's. A frozen agent blocks it until the request times out.
func (a *Agent) IsLeader() bool {
	var leader string
	return a.Call("GET", "/v1/status/leader", nil, &leader) == nil && strings.TrimSpace(leader) == strconv.Quote(a.Addr("server"))
}

// CLI returns a command of the agent's binary, such as "kv", "get", "k", that uses the agent's wrapper, address and token.
func (a *Agent) CLI(args ...string) Command {
	env := a.Env
	if env == nil {
		env = Environ()
	}
	env = append(env[:len(env):len(env)], "CONSUL_HTTP_ADDR="+a.URL)
	if a.Token != "" {
		env = append(env, "CONSUL_HTTP_TOKEN="+a.Token)
	}
	return Command{Path: a.Path, Args: args, Wrapper: a.Wrapper, Env: env, Dir: a.Dir}
}
