//go:build loadbalancer && linux

package loadbalancer

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/testport"
)

// A process is a program that runs until it is killed or the test ends.
type process struct {
	t       testing.TB
	command []string
	logPath string
	cmd     *exec.Cmd
}

func startProcess(t testing.TB, command ...string) *process {
	p := &process{t: t, command: command, logPath: filepath.Join(t.TempDir(), "log")}
	p.start()
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			text, _ := os.ReadFile(p.logPath)
			t.Logf("output of %s:\n%s", command[0], text)
		}
	})
	return p
}

func (p *process) start() {
	log, err := os.OpenFile(p.logPath, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(p.t, err)
	defer log.Close()
	p.cmd = exec.Command(p.command[0], p.command[1:]...)
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(p.t, p.cmd.Start())
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // it may be dead already
	_ = p.cmd.Wait()
}

type server struct {
	*process
	ip, http, dns, rpc string
	client             *api.Client
}

// startServers starts three servers with cluster registration and external checks, and waits for a healthy cluster.
func startServers(t testing.TB) []*server {
	servers, _ := startDatacenter(t, "127.0.0.", 0)
	return servers
}

// startDatacenter starts three servers and some client agents, on addresses that begin with a prefix. The client agents have cluster
// registration, or else the servers do. It returns those as balanced.
func startDatacenter(t testing.TB, prefix string, clients int) (servers, balanced []*server) {
	var all []*server
	var join string
	for i := range 3 + clients {
		p, ip := testport.ReserveN(t, 4), fmt.Sprint(prefix, i+1)
		if i == 0 {
			join = fmt.Sprint(ip, ":", p[3])
		}
		config := fmt.Sprintf(`node_name = "n%d" data_dir = %q bind_addr = %q retry_join = [%q] retry_interval = "200ms"
			ports { http = %d dns = %d server = %d serf_lan = %d serf_wan = -1 grpc = -1 grpc_tls = -1 }
			cluster_registration { enabled = %t } `, i+1, t.TempDir(), ip, join, p[0], p[1], p[2], p[3], clients == 0 || i >= 3)
		if i < 3 {
			config += `server = true bootstrap_expect = 3 autopilot { server_stabilization_time = "1s" }
				external_checks { enabled = true allowed_cidrs = ["127.0.0.0/8"] }`
		}
		s := &server{ip: ip, http: loopback(p[0]), dns: loopback(p[1]), rpc: fmt.Sprint(ip, ":", p[2])}
		s.process, s.client = startProcess(t, "../../../bin/lictor", "agent", "-hcl", config), newClient(t, s.http)
		all = append(all, s)
	}
	awaitHealthy(t, all)
	if clients == 0 {
		return all, all
	}
	return all[:3], all[3:]
}

// awaitHealthy waits until every server reports that the cluster can lose one.
func awaitHealthy(t testing.TB, servers []*server) {
	for _, s := range servers {
		eventually(t, func() error {
			health, err := s.client.Operator().AutopilotServerHealth(nil)
			if err == nil && health.FailureTolerance != 1 {
				err = fmt.Errorf("%s reports %+v", s.http, health)
			}
			return err
		})
	}
}

// startHAProxy returns the address of a load balancer that sends each request to the next agent that is up.
func startHAProxy(t testing.TB, agents []*server, settings ...string) string {
	address := loopback(testport.ReserveN(t, 1)[0])
	config := []string{"defaults", "mode http", "timeout connect 1s", "timeout client 30s", "timeout server 30s",
		"listen lictor", "bind " + address, "balance roundrobin"}
	config = append(config, settings...)
	for i, s := range agents {
		config = append(config, fmt.Sprintf("server s%d %s", i+1, s.http))
	}
	path := filepath.Join(t.TempDir(), "haproxy.cfg")
	must(t, os.WriteFile(path, []byte(strings.Join(config, "\n")+"\n"), 0o600))
	startProcess(t, "haproxy", "-db", "-n", "256", "-f", path)
	client := newClient(t, address)
	eventually(t, func() error { _, err := client.Status().Leader(); return err })
	return address
}

func newClient(t testing.TB, address string) *api.Client {
	client, err := api.NewClient(&api.Config{Address: address})
	must(t, err)
	return client
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func eventually(t testing.TB, try func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
