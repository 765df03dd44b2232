//go:build crash

package crash

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/testport"
)

// A server runs the binary under test. Its data directory persists across restarts.
type server struct {
	name        string
	dir         string
	ports       []int
	debug       bool           // enables the pprof endpoints
	keyFile     string         // at-rest key file; empty disables encryption at rest
	join        []string       // gossip addresses to join; empty for a single server
	extraConfig map[string]any // TLS and gossip encryption settings
	client      *http.Client
	cmd         *exec.Cmd
	log         *logBuffer // output of the latest process
	earlierLogs string     // output of earlier processes
	exited      chan struct{}
}

func newServer(t testing.TB) *server {
	t.Helper()
	return &server{
		name: "server", dir: t.TempDir(), ports: testport.ReserveN(t, 5),
		client: &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 32}},
	}
}

// binaryPath returns the binary under test: $LICTOR or bin/lictor.
func binaryPath() string {
	if path := os.Getenv("LICTOR"); path != "" {
		return path
	}
	return filepath.Join("..", "..", "..", "bin", "lictor")
}

// start starts a server process. Small WAL segments and frequent snapshots make a short run cover segment rotation and log
// compaction.
func (s *server) start(t testing.TB) {
	t.Helper()
	atRest := map[string]any{}
	if s.keyFile != "" {
		atRest["key_file"] = s.keyFile
	}
	settings := map[string]any{
		"encryption_at_rest": atRest, "node_name": s.name, "server": true, "bootstrap_expect": max(1, len(s.join)), "data_dir": filepath.Join(s.dir, "data"),
		"retry_join": s.join, "retry_interval": "300ms", "performance": map[string]any{"raft_multiplier": 1},
		"bind_addr": "127.0.0.1", "client_addr": "127.0.0.1", "log_level": logLevel(),
		"raft_logstore": map[string]any{"wal": map[string]any{"segment_size_mb": 1}}, "raft_snapshot_threshold": 1500,
		"enable_debug": s.debug, "raft_snapshot_interval": "200ms", "raft_trailing_logs": 500,
		"ports": map[string]any{"http": s.ports[0], "dns": s.ports[1], "serf_lan": s.ports[2], "serf_wan": s.ports[3],
			"server": s.ports[4], "grpc": -1, "grpc_tls": -1},
	}
	maps.Copy(settings, s.extraConfig)
	conf, err := json.Marshal(settings)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(s.dir, "server.json")
	if err := os.WriteFile(file, conf, 0o600); err != nil {
		t.Fatal(err)
	}
	s.earlierLogs = s.allLogs()
	s.log, s.exited = new(logBuffer), make(chan struct{})
	s.cmd = exec.Command(binaryPath(), "agent", "-config-file="+file)
	s.cmd.Stdout, s.cmd.Stderr = s.log, s.log
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func(cmd *exec.Cmd, exited chan struct{}) { // returns when the process exits
		_ = cmd.Wait()
		close(exited)
	}(s.cmd, s.exited)
}

// A logBuffer collects the output of a process. It is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// allLogs returns the output of all of the server's processes.
func (s *server) allLogs() string {
	if s.log == nil {
		return s.earlierLogs
	}
	return s.earlierLogs + s.log.String()
}

func (s *server) kill() {
	_ = s.cmd.Process.Kill()
	<-s.exited
	s.client.CloseIdleConnections()
}

// waitReady waits until the server accepts a write and returns the time since start. It kills the server after 30 seconds. An error
// includes the server's log.
func (s *server) waitReady(start time.Time) (time.Duration, error) {
	for time.Since(start) < 30*time.Second {
		if status, _, err := s.request("PUT", "/v1/kv/ready", "1"); err == nil && status == http.StatusOK {
			return time.Since(start), nil
		}
		select {
		case <-s.exited:
			return 0, fmt.Errorf("server exited: %s", s.log)
		case <-time.After(2 * time.Millisecond):
		}
	}
	s.kill()
	return 0, fmt.Errorf("server accepted no write within 30 s: %s", s.log)
}

func (s *server) request(method, path, body string) (int, []byte, error) {
	r, err := http.NewRequest(method, fmt.Sprintf("http://127.0.0.1:%d%s", s.ports[0], path), strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	resp, err := s.client.Do(r)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return resp.StatusCode, b, err
}

// get decodes the JSON response for path into out. A 404 leaves out unchanged.
func (s *server) get(t *testing.T, path string, out any) {
	t.Helper()
	status, body, err := s.request("GET", path, "")
	if err != nil {
		t.Fatal(err)
	}
	if status == http.StatusNotFound {
		return
	}
	if status != http.StatusOK {
		t.Fatalf("GET %s: %d %s", path, status, body)
	}
	if err := json.Unmarshal(body, out); err != nil {
		t.Fatalf("GET %s: %v", path, err)
	}
}

// logLevel returns $CRASH_LOG, or WARN if it is unset.
func logLevel() string { return cmp.Or(os.Getenv("CRASH_LOG"), "WARN") }
