//go:build fleet && linux

package fleet

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/test/testport"
)

const managementToken = "6f1c0f0e-58c4-4a43-9d0b-3f5a1f7a2c11"

type object = map[string]any

// A server is a running server process.
type server struct {
	name, url string
	grpc      string
	pid       int
	target    rpc.Target
	client    *http.Client
}

// startCluster starts three servers and waits until each accepts a write.
func startCluster(b *testing.B) (servers []*server) {
	gossip := testport.ReserveN(b, 3)
	for i, port := range gossip {
		servers = append(servers, startServer(b, fmt.Sprint("s", i+1), port, gossip[0]))
	}
	for _, s := range servers {
		eventually(b, func() error { return s.put("/v1/kv/ready", true, new(bool)) })
	}
	return servers
}

func startServer(b *testing.B, name string, gossipPort, joinPort int) *server {
	ports := testport.ReserveN(b, 3)
	// All agents connect from one address, so the per-client connection limits are raised.
	config := fmt.Sprintf(`node_name = %q data_dir = %q server = true bootstrap_expect = 3 bind_addr = "127.0.0.1"
		ports { http = %d server = %d serf_lan = %d serf_wan = -1 dns = -1 grpc = %d grpc_tls = -1 }
		retry_join = ["127.0.0.1:%d"] retry_interval = "300ms" log_level = "error" enable_debug = true
		limits { rpc_max_conns_per_client = 100000 http_max_conns_per_client = 100000 }
		acl { enabled = true default_policy = "deny" tokens { initial_management = %q agent = %[8]q } }`,
		name, b.TempDir(), ports[0], ports[1], gossipPort, ports[2], joinPort, managementToken)
	cmd := exec.Command(cmp.Or(os.Getenv("LICTOR"), "../../../bin/lictor"), "agent", "-hcl", config)
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(b, cmd.Start())
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if b.Failed() {
			b.Logf("log of %s:\n%s", name, &log)
		}
	})
	return &server{name: name, pid: cmd.Process.Pid, url: fmt.Sprint("http://127.0.0.1:", ports[0]),
		grpc:   fmt.Sprint("127.0.0.1:", ports[2]),
		target: rpc.Target{Address: fmt.Sprint("127.0.0.1:", ports[1])},
		client: &http.Client{Timeout: time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: workers}}}
}

func (s *server) request(method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequest(method, s.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("X-Consul-Token", managementToken)
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, body)
	}
	return body, err
}

func (s *server) put(path string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	if body, err = s.request("PUT", path, body); err != nil {
		return err
	}
	return json.Unmarshal(body, out)
}

// profile saves a ten-second CPU profile and then a heap profile.
func (s *server) profile(dir string) error {
	for _, p := range [][2]string{{"cpu.pprof", "profile?seconds=10"}, {"heap.pprof", "heap"}} {
		body, err := s.request("GET", "/debug/pprof/"+p[1], nil)
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, p[0]), body, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// cpuSeconds returns the user and system time of a process.
func cpuSeconds(b *testing.B, pid int) float64 {
	const ticksPerSecond = 100
	return (procField(b, pid, "stat", ") ", 11) + procField(b, pid, "stat", ") ", 12)) / ticksPerSecond
}

// peakMiB returns the peak resident memory of a process.
func peakMiB(b *testing.B, pid int) float64 { return procField(b, pid, "status", "VmHWM:", 0) / 1024 }

// procField returns the nth field after a marker in a /proc file.
func procField(b *testing.B, pid int, file, marker string, n int) float64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	check(b, err)
	_, rest, ok := strings.Cut(string(text), marker)
	if !ok {
		b.Fatalf("process %d has exited", pid)
	}
	value, err := strconv.ParseFloat(strings.Fields(rest)[n], 64)
	check(b, err)
	return value
}
