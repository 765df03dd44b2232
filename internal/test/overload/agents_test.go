//go:build siege

package overload

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/testport"
	"lictor/internal/tlsconfig"
)

// binaryPath returns the binary under test: $LICTOR or bin/lictor.
func binaryPath() string {
	return cmp.Or(os.Getenv("LICTOR"), filepath.Join("..", "..", "..", "bin", "lictor"))
}

// An agent is a running agent process.
type agent struct {
	cmd     *exec.Cmd
	ports   map[string]int
	logFile string
}

// address returns the loopback address of the named port.
func (a *agent) address(port string) string { return fmt.Sprintf("127.0.0.1:%d", a.ports[port]) }

// freePorts reserves a port for each name.
func freePorts(t *testing.T, names ...string) map[string]int {
	t.Helper()
	ports := map[string]int{}
	for _, name := range names {
		ports[name] = testport.Reserve(t)
	}
	return ports
}

// startAgent adds common settings to conf, starts an agent and waits until it accepts a write.
func startAgent(t *testing.T, name string, conf map[string]any) *agent {
	t.Helper()
	dir := t.TempDir()
	a := &agent{ports: freePorts(t, "http", "https", "dns", "serf_lan", "serf_wan", "server"), logFile: filepath.Join(dir, "log")}
	ports := map[string]any{"grpc": -1, "grpc_tls": -1}
	for name, port := range a.ports {
		ports[name] = port
	}
	for key, value := range map[string]any{
		"node_name": name, "data_dir": filepath.Join(dir, "data"), "bind_addr": "127.0.0.1", "client_addr": "127.0.0.1", "log_level": "ERR",
		"performance": map[string]any{"raft_multiplier": 1}, "ports": ports, "retry_interval": "300ms",
	} {
		conf[key] = value
	}
	text, err := json.Marshal(conf)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "agent.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(a.logFile)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	a.cmd = exec.Command(binaryPath(), "agent", "-config-file="+file)
	a.cmd.Stdout, a.cmd.Stderr = log, log
	a.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := a.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = a.cmd.Process.Kill()
		_ = a.cmd.Wait()
	})
	for deadline := time.Now().Add(time.Minute); !a.writeProbeKey(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			text, _ := os.ReadFile(a.logFile)
			t.Fatalf("%s accepted no write within a minute: %s", name, text)
		}
	}
	return a
}

// writeProbeKey writes the key that the probes read, and reports whether the write succeeded.
func (a *agent) writeProbeKey() bool {
	r, _ := http.NewRequest("PUT", "http://"+a.address("http")+"/v1/kv/well", strings.NewReader("yes"))
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// A resourceUsage is a sample of the resources that a process uses.
type resourceUsage struct {
	memory float64       // resident, in MiB
	files  int           // open file descriptors
	cpu    time.Duration // since the process started
}

func (a *agent) usage() (u resourceUsage) {
	proc := fmt.Sprintf("/proc/%d/", a.cmd.Process.Pid)
	status, _ := os.ReadFile(proc + "status")
	if _, rest, ok := strings.Cut(string(status), "VmRSS:"); ok {
		kib, _ := strconv.Atoi(strings.Fields(rest)[0])
		u.memory = float64(kib) / 1024
	}
	files, _ := os.ReadDir(proc + "fd")
	u.files = len(files)
	stat, _ := os.ReadFile(proc + "stat")
	if fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])); len(fields) > 12 {
		user, _ := strconv.Atoi(fields[11])
		system, _ := strconv.Atoi(fields[12])
		u.cpu = time.Duration(user+system) * 10 * time.Millisecond
	}
	return u
}

// tlsConfigs issues certificates and returns the TLS settings of a server and of a client agent.
func tlsConfigs(t *testing.T) (server, client map[string]any) {
	t.Helper()
	dir := t.TempDir()
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	caFile := write("ca.pem", ca.Cert)
	configFor := func(kind string) map[string]any {
		leaf := tlsconfig.AgentLeaf(kind, "dc1", "consul")
		leaf.Valid = time.Hour
		pair, err := tlsconfig.Issue(ca, leaf)
		if err != nil {
			t.Fatal(err)
		}
		return map[string]any{"tls": map[string]any{
			"defaults":     map[string]any{"ca_file": caFile, "cert_file": write(kind+".pem", pair.Cert), "key_file": write(kind+"-key.pem", pair.Key)},
			"internal_rpc": map[string]any{"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true},
		}}
	}
	return configFor("server"), configFor("client")
}
