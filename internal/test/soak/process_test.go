//go:build soak

package soak

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/testport"
)

// binaryPath returns the binary under test: $LICTOR or bin/lictor.
func binaryPath() string {
	return cmp.Or(os.Getenv("LICTOR"), filepath.Join("..", "..", "..", "bin", "lictor"))
}

// An agent runs the binary under test. Its data directory persists across restarts.
type agent struct {
	name, configFile, logFile string
	http, serf                int // ports
	server                    bool
	client                    *api.Client

	mu         sync.Mutex // guards the fields below
	cmd        *exec.Cmd
	started    time.Time
	exited     chan struct{} // closed when the latest process exits
	killed     bool          // whether the test killed the latest process
	exitedCPU  float64       // CPU seconds used by processes that have exited
	sampledCPU float64       // total CPU seconds at the last sample
}

// newAgents configures three servers followed by a client agent, and does not start them.
func newAgents(t *testing.T, dir string) (agents []*agent) {
	t.Helper()
	free := testport.ReserveN(t, 12)
	var join []string
	for i := range 3 {
		join = append(join, fmt.Sprintf("127.0.0.1:%d", free[3*i+1]))
	}
	for i, name := range []string{"s1", "s2", "s3", "c1"} {
		a := &agent{name: name, http: free[3*i], serf: free[3*i+1], server: i < 3,
			configFile: filepath.Join(dir, name+".json"), logFile: filepath.Join(dir, name+".log")}
		conf := map[string]any{
			"node_name": name, "data_dir": filepath.Join(dir, name), "bind_addr": "127.0.0.1", "client_addr": "127.0.0.1",
			"retry_join": join, "retry_interval": "500ms", "log_level": cmp.Or(os.Getenv("SOAK_LOG"), "INFO"),
			"performance": map[string]any{"raft_multiplier": 1}, "limits": map[string]any{"http_max_conns_per_client": 2000},
			"ports": map[string]any{"http": a.http, "serf_lan": a.serf, "server": free[3*i+2], "dns": -1, "serf_wan": -1,
				"grpc": -1, "grpc_tls": -1},
		}
		if a.server {
			conf["server"], conf["bootstrap_expect"] = true, 3
		}
		text, err := json.MarshalIndent(conf, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(a.configFile, text, 0o600); err != nil {
			t.Fatal(err)
		}
		a.client, err = api.NewClient(&api.Config{Address: fmt.Sprintf("127.0.0.1:%d", a.http), HttpClient: &http.Client{
			Transport: &http.Transport{MaxIdleConnsPerHost: 512, IdleConnTimeout: time.Minute}}})
		if err != nil {
			t.Fatal(err)
		}
		agents = append(agents, a)
	}
	return agents
}

// start starts an agent process.
func (a *agent) start() error {
	log, err := os.OpenFile(a.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(binaryPath(), "agent", "-config-file="+a.configFile)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	exited := make(chan struct{})
	a.cmd, a.started, a.exited, a.killed = cmd, time.Now(), exited, false
	go func() { // returns when the process exits
		_ = cmd.Wait()
		a.mu.Lock()
		a.exitedCPU += (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
		a.mu.Unlock()
		close(exited)
	}()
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

// crashed reports whether the process exited without being killed by the test.
func (a *agent) crashed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	select {
	case <-a.exited:
		return !a.killed
	default:
		return false
	}
}

// isLeader reports whether the agent is the leader.
func (a *agent) isLeader() bool { return a.server && a.stat("consul", "leader") == "true" }

// term returns the server's current Raft term, or 0 if the request fails.
func (a *agent) term() uint64 {
	term, _ := strconv.ParseUint(a.stat("raft", "term"), 10, 64)
	return term
}

// stat returns one statistic from /v1/agent/self, or "" if it is unavailable.
func (a *agent) stat(group, name string) string {
	self, err := a.client.Agent().Self()
	if err != nil {
		return ""
	}
	stats, _ := self["Stats"][group].(map[string]any)
	text, _ := stats[name].(string)
	return text
}

// usage returns the process's resource usage by metric name, the average number of cores used since the previous call, which was
// elapsed ago, and the age of the process.
func (a *agent) usage(elapsed time.Duration) (values map[string]float64, cores float64, age time.Duration) {
	a.mu.Lock()
	pid, before, started := a.cmd.Process.Pid, a.exitedCPU, a.started
	a.mu.Unlock()
	values, age = map[string]float64{}, time.Since(started)
	proc := filepath.Join("/proc", strconv.Itoa(pid))
	if files, err := os.ReadDir(filepath.Join(proc, "fd")); err == nil {
		values["files"] = float64(len(files))
	}
	if text, err := os.ReadFile(filepath.Join(proc, "status")); err == nil {
		for line := range strings.Lines(string(text)) {
			var kb float64
			if n, _ := fmt.Sscanf(line, "VmRSS: %f kB", &kb); n == 1 {
				values["MB"] = kb / 1024
			}
		}
	}
	if metrics, err := a.client.Agent().Metrics(); err == nil {
		for _, g := range metrics.Gauges {
			if strings.HasSuffix(g.Name, "runtime.num_goroutines") {
				values["goroutines"] = float64(g.Value)
			}
		}
	}
	used := before + procCPUSeconds(proc)
	cores = (used - a.sampledCPU) / elapsed.Seconds()
	a.sampledCPU = used
	return values, cores, age
}

// procCPUSeconds returns the CPU time of the process with the given /proc directory, or 0 on error.
func procCPUSeconds(proc string) float64 {
	text, err := os.ReadFile(filepath.Join(proc, "stat"))
	if err != nil {
		return 0
	}
	_, after, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(after)
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.ParseFloat(fields[11], 64)
	system, _ := strconv.ParseFloat(fields[12], 64)
	return (user + system) / 100
}
