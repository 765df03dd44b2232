//go:build e2e && linux

package loadbalancer

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// startDatacenter starts three servers with external checks and some client agents, on addresses that begin with a prefix, and waits
// for a healthy cluster. The client agents have cluster registration, or else the servers do. It returns those as balanced.
func startDatacenter(t testing.TB, prefix string, clients int) (c *proccluster.Cluster, balanced []*proccluster.Agent) {
	c = proccluster.New(t, proccluster.Config{Servers: 3, Clients: clients})
	for i, a := range c.Agents() {
		a.Settings["bind_addr"], a.Ports["serf_wan"] = fmt.Sprint(prefix, i+1), -1
	}
	for _, s := range c.Servers {
		s.HCL = `autopilot { server_stabilization_time = "1s" } external_checks { enabled = true allowed_cidrs = ["127.0.0.0/8"] }`
		s.HCL += ` check_deregister_interval_min = "1s"`
	}
	if balanced = c.Clients; clients == 0 {
		balanced = c.Servers
	}
	for _, a := range balanced {
		a.HCL += " cluster_registration { enabled = true }"
	}
	c.Start()
	awaitHealthy(t, c.Agents())
	return c, balanced
}

// awaitHealthy waits until every server reports that the cluster can lose one.
func awaitHealthy(t testing.TB, servers []*proccluster.Agent) {
	for _, s := range servers {
		proccluster.Eventually(t, "the cluster is healthy", func() error {
			var health api.OperatorHealthReply
			err := s.Call("GET", "/v1/operator/autopilot/health", nil, &health)
			if err == nil && health.FailureTolerance != 1 {
				err = fmt.Errorf("%s reports %+v", s.Name, health)
			}
			return err
		})
	}
}

// startHAProxy returns the address of a load balancer that sends each request to the next agent that is up.
func startHAProxy(t testing.TB, agents []*proccluster.Agent, settings ...string) string {
	address := testport.Addr(t)
	config := []string{"defaults", "mode http", "timeout connect 1s", "timeout client 30s", "timeout server 30s",
		"listen lictor", "bind " + address, "balance roundrobin"}
	config = append(config, settings...)
	for i, s := range agents {
		config = append(config, fmt.Sprintf("server s%d %s", i+1, s.Addr("http")))
	}
	path := filepath.Join(t.TempDir(), "haproxy.cfg")
	proccluster.Must(t, os.WriteFile(path, []byte(strings.Join(config, "\n")+"\n"), 0o600))
	haproxy := proccluster.StartProcess(t, "haproxy", proccluster.Command{Path: "haproxy", Args: []string{"-db", "-n", "256", "-f", path}})
	client := newClient(t, address)
	proccluster.Must(t, haproxy.Await(proccluster.Timeout, func() error { _, err := client.Status().Leader(); return err }))
	return address
}

func newClient(t testing.TB, address string) *api.Client {
	client, err := api.NewClient(&api.Config{Address: address})
	proccluster.Must(t, err)
	return client
}
