//go:build chaos

package chaos

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

// lictor returns the path of the binary under test: $LICTOR or bin/lictor.
func lictor() string {
	if path := os.Getenv("LICTOR"); path != "" {
		return path
	}
	return filepath.Join("..", "..", "..", "bin", "lictor")
}

// An agent runs the binary on one host. Its data directory persists across restarts.
type agent struct {
	*host
	port            int // HTTP port
	configFile, log string
	clock           *clock // nil means the system clock
	proxy           *proxy // in front of the RPC port; may be nil

	mu     sync.Mutex // guards the fields below
	cmd    *exec.Cmd
	starts int           // number of processes started
	exited chan struct{} // closed when the latest process exits
	killed bool          // whether the test killed the latest process
	exits  []string      // one message per unexpected exit
}

// newAgent writes an agent's configuration file. Small WAL segments and frequent snapshots make a short run exercise segment
// rotation and log compaction.
func newAgent(t *testing.T, h *host, dir string, overrides map[string]any) *agent {
	t.Helper()
	conf := map[string]any{
		"node_name": h.name, "data_dir": filepath.Join(dir, h.name), "bind_addr": h.address, "client_addr": "0.0.0.0",
		"log_level": "DEBUG", "retry_interval": "500ms",
		"performance":   map[string]any{"raft_multiplier": 1, "rpc_hold_timeout": "2s"},
		"raft_logstore": map[string]any{"wal": map[string]any{"segment_size_mb": 1}}, "raft_snapshot_threshold": 1500,
		"raft_snapshot_interval": "1s", "raft_trailing_logs": 500,
		"ports": map[string]any{"dns": -1, "serf_wan": -1, "grpc": -1, "grpc_tls": -1},
	}
	for k, v := range overrides {
		conf[k] = v
	}
	text, err := json.MarshalIndent(conf, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	a := &agent{host: h, port: 8500, configFile: filepath.Join(dir, h.name+".json"), log: filepath.Join(dir, h.name+".log")}
	if err := os.WriteFile(a.configFile, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return a
}

func (a *agent) url() string { return fmt.Sprintf("http://%s:%d", a.address, a.port) }

// start starts a new agent process.
func (a *agent) start() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	log, err := os.OpenFile(a.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	program, env := lictor(), os.Environ()
	if a.clock != nil {
		program, env = a.clock.program, append(env, a.clock.env())
	}
	cmd := exec.Command("ip", "netns", "exec", a.namespace, program, "agent", "-config-file="+a.configFile)
	cmd.Env = env
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	a.cmd, a.exited, a.killed = cmd, exited, false
	a.starts++
	go func(process int) { // exits with the process
		err := cmd.Wait()
		a.mu.Lock()
		if !a.killed {
			a.exits = append(a.exits, fmt.Sprintf("process %d of %s exited unexpectedly: %v", process, a.name, err))
		}
		a.mu.Unlock()
		close(exited)
	}(a.starts)
	return nil
}

// kill sends SIGKILL and waits for the process to exit. It does nothing if the agent was never started.
func (a *agent) kill() {
	a.mu.Lock()
	cmd, exited := a.cmd, a.exited
	a.killed = true
	a.mu.Unlock()
	if cmd != nil {
		_ = cmd.Process.Kill()
		<-exited
	}
}

// signal sends s to the agent's process, which must have been started.
func (a *agent) signal(s syscall.Signal) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.cmd.Process.Signal(s)
}

func (a *agent) pid() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.cmd.Process.Pid
}

// generation returns the number of the current process, counting from 1.
func (a *agent) generation() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.starts
}

// unexpectedExits describes each process that exited without being killed by the test.
func (a *agent) unexpectedExits() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.exits
}
