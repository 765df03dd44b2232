package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/ready"
)

// Agent is one process of the binary under test, or a running agent named by -addr.
type Agent struct {
	Name  string
	ID    string
	Ports map[string]int
	Token string

	bin      string
	dir      string
	conf     map[string]any
	process  *proccluster.Process // nil for a running agent
	external string               // host:port of a running agent
	dnsAddr  string
}

func (a *Agent) httpAddr() string {
	if a.external != "" {
		return a.external
	}
	return fmt.Sprintf("127.0.0.1:%d", a.Ports["http"])
}

func (a *Agent) dns() string {
	if a.dnsAddr != "" {
		return a.dnsAddr
	}
	return fmt.Sprintf("127.0.0.1:%d", a.Ports["dns"])
}

// The range of freePort. It excludes the sidecar and expose ports (21000 to 21755): recordings contain them literally, and the
// normalizer would replace one that an agent also got.
const firstPort, lastPort = 22000, 32000

var (
	portMu   sync.Mutex
	portNext = firstPort + rand.Intn(lastPort-firstPort)
)

// freePort finds a port free for both TCP and UDP on loopback, below the
// range the system hands out by itself. The ports of package testport would not match portRE.
func freePort() int {
	portMu.Lock()
	defer portMu.Unlock()
	for {
		portNext++
		if portNext > lastPort {
			portNext = firstPort
		}
		addr := fmt.Sprintf("127.0.0.1:%d", portNext)
		l, err := net.Listen("tcp", addr)
		if err != nil {
			continue
		}
		l.Close()
		u, err := net.ListenPacket("udp", addr)
		if err != nil {
			continue
		}
		u.Close()
		return portNext
	}
}

var portNames = []string{"http", "dns", "serf_lan", "serf_wan", "server", "grpc", "grpc_tls"}

func newAgent(bin, dir string, n int, name string, extra map[string]any, token string) *Agent {
	a := &Agent{Name: name, bin: bin, Token: token, Ports: map[string]int{}}
	a.ID = fmt.Sprintf("%08d-1111-4111-8111-%012d", n, n)
	a.dir = filepath.Join(dir, name)
	args := []string{"agent", "-config-file", a.configFile()}
	if *devFlag {
		args = slices.Insert(args, 1, "-dev")
	}
	a.process = &proccluster.Process{Name: name, LogPath: filepath.Join(a.dir, "log"), Command: proccluster.Command{Path: bin, Args: args, Dir: a.dir}}
	ports := map[string]any{"https": -1}
	for _, p := range portNames {
		a.Ports[p] = freePort()
		ports[p] = a.Ports[p]
	}
	a.conf = map[string]any{
		"server":                     n == 1,
		"data_dir":                   filepath.Join(a.dir, "data"),
		"bind_addr":                  "127.0.0.1",
		"client_addr":                "127.0.0.1",
		"node_name":                  name,
		"node_id":                    a.ID,
		"datacenter":                 "dc1",
		"log_level":                  "WARN",
		"enable_script_checks":       true,
		"enable_local_script_checks": true,
		"disable_update_check":       true,
		"leave_on_terminate":         false,
		"performance":                map[string]any{"raft_multiplier": 1},
		"connect":                    map[string]any{"enabled": true},
		"ports":                      ports,
	}
	if n == 1 {
		a.conf["bootstrap_expect"] = 1
	}
	merge(a.conf, extra)
	return a
}

func merge(dst, src map[string]any) {
	for k, v := range src {
		if m, ok := v.(map[string]any); ok {
			if d, ok := dst[k].(map[string]any); ok {
				merge(d, m)
				continue
			}
		}
		if v == nil {
			delete(dst, k)
			continue
		}
		dst[k] = v
	}
}

func (a *Agent) configFile() string { return filepath.Join(a.dir, "agent.json") }

func (a *Agent) writeConfig() error {
	if err := os.MkdirAll(filepath.Join(a.dir, "data"), 0o755); err != nil {
		return err
	}
	raw, err := json.MarshalIndent(a.conf, "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(a.configFile(), raw, 0o644)
}

func (a *Agent) start() error {
	if err := a.writeConfig(); err != nil {
		return err
	}
	return a.process.Start()
}

// stop sends a signal to the agent, if it is running, and kills it if it does not exit in time.
func (a *Agent) stop(sig syscall.Signal) { _, _ = a.process.StopWith(sig, 15*time.Second) }

var plain = &http.Client{Timeout: 5 * time.Second}

func (a *Agent) get(path string, into any) error { return a.api().Call("GET", path, nil, into) }

func (a *Agent) api() *proccluster.API {
	return &proccluster.API{URL: "http://" + a.httpAddr(), Token: a.Token, HTTP: plain}
}

// waitReady waits for a leader and for the agent's own node in the catalog.
func (a *Agent) waitReady(limit time.Duration) error {
	const interval = 100 * time.Millisecond
	var node struct {
		Node struct {
			Node            string
			TaggedAddresses map[string]string
		}
	}
	err := a.process.Await(limit, proccluster.Every(interval, func() error {
		if err := ready.Check(a.api().Body); err != nil {
			return err
		}
		if err := a.get("/v1/catalog/node/"+a.Name, &node); err != nil || node.Node.Node != a.Name {
			return cmp.Or(err, errors.New("the node is not in the catalog"))
		}
		return nil
	}))
	// The agent's first synchronisation fills the node's addresses and metadata.
	for i := 0; err == nil && i < 50 && len(node.Node.TaggedAddresses) == 0; i++ {
		time.Sleep(interval)
		_ = a.get("/v1/catalog/node/"+a.Name, &node)
	}
	return err
}
