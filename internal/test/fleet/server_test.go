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
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"lictor/internal/rpc"
	"lictor/internal/test/testport"
)

const managementToken = "6f1c0f0e-58c4-4a43-9d0b-3f5a1f7a2c11"

type object = map[string]any

// A server is a running server process.
type server struct {
	name, url string
	grpc, dns string
	gossip    string
	pid       int
	target    rpc.Target
	client    *http.Client
}

// startCluster starts servers with extra HCL configuration, and waits until each accepts a write. The leader comes first.
func startCluster(b *testing.B, count int, extra string) (servers []*server) {
	gossip := testport.ReserveN(b, count)
	extra += fmt.Sprintf("\nbootstrap_expect = %d retry_join = [\"127.0.0.1:%d\"]", count, gossip[0])
	for i, port := range gossip {
		servers = append(servers, startServer(b, fmt.Sprint("s", i+1), port, extra))
	}
	for _, s := range servers {
		eventually(b, func() error { return s.put("/v1/kv/ready", true, new(bool)) })
	}
	i := slices.IndexFunc(servers, func(s *server) bool { return s.isLeader(b) })
	if i < 0 {
		b.Fatal("no server is the leader")
	}
	servers[0], servers[i] = servers[i], servers[0]
	return servers
}

func (s *server) isLeader(b *testing.B) bool {
	var leader string
	check(b, s.call("GET", "/v1/status/leader", nil, &leader))
	return leader == s.target.Address
}

func binaryPath(b *testing.B) string {
	path, err := filepath.Abs(cmp.Or(os.Getenv("LICTOR"), "../../../bin/lictor"))
	check(b, err)
	return path
}

func startServer(b *testing.B, name string, gossipPort int, extra string) *server {
	ports := testport.ReserveN(b, 4)
	// All agents connect from one address, so the per-client connection limits are raised.
	config := fmt.Sprintf(`node_name = %q data_dir = %q server = true bind_addr = "127.0.0.1"
		ports { http = %d server = %d serf_lan = %d serf_wan = -1 dns = %d grpc = %d grpc_tls = -1 }
		retry_interval = "300ms" log_level = "warn" enable_debug = true
		limits { rpc_max_conns_per_client = 100000 http_max_conns_per_client = 100000 }
		acl { enabled = true default_policy = "deny" tokens { initial_management = %q agent = %[8]q dns = %[8]q } }`,
		name, b.TempDir(), ports[0], ports[1], gossipPort, ports[3], ports[2], managementToken)
	cmd := exec.Command(binaryPath(b), "agent", "-hcl", config, "-hcl", extra)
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
		grpc: fmt.Sprint("127.0.0.1:", ports[2]), dns: fmt.Sprint("127.0.0.1:", ports[3]), gossip: fmt.Sprint("127.0.0.1:", gossipPort),
		target: rpc.Target{Address: fmt.Sprint("127.0.0.1:", ports[1])},
		client: &http.Client{Timeout: 5 * time.Minute, Transport: &http.Transport{MaxIdleConnsPerHost: workers}}}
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

// call sends in as JSON and decodes the response into out. Either may be nil.
func (s *server) call(method, path string, in, out any) (err error) {
	var body []byte
	if in != nil {
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	if body, err = s.request(method, path, body); err != nil || out == nil {
		return err
	}
	return json.Unmarshal(body, out)
}

func (s *server) put(path string, in, out any) error { return s.call("PUT", path, in, out) }

// profile saves a CPU profile and then a heap profile, in files whose paths start with prefix.
func (s *server) profile(prefix string, seconds int) error {
	for _, p := range [][2]string{{"cpu.pprof", fmt.Sprint("profile?seconds=", seconds)}, {"heap.pprof", "heap"}} {
		body, err := s.request("GET", "/debug/pprof/"+p[1], nil)
		if err != nil {
			return err
		}
		if err := os.WriteFile(prefix+p[0], body, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// startProfile profiles the server for ten seconds if FLEET_PROFILE is set. The function that it returns waits for the end.
func (s *server) startProfile(b *testing.B) (wait func()) {
	dir := os.Getenv("FLEET_PROFILE")
	if dir == "" {
		return func() {}
	}
	done := make(chan error, 1)
	go func() { done <- s.profile(dir+"/", 10) }()
	return func() { check(b, <-done) }
}

// cpuSeconds returns the user and system time of a process.
func cpuSeconds(b *testing.B, pid int) float64 {
	var t unix.Timespec
	check(b, unix.ClockGettime(int32(^pid<<3|2), &t)) // the ID that clock_getcpuclockid returns
	return float64(t.Nano()) / 1e9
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
