//go:build e2e

package soak

import (
	"cmp"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

// An agent is a process with a client of Consul's Go API.
type agent struct {
	*proccluster.Agent
	server     bool
	client     *api.Client
	sampledCPU time.Duration // at the last call of usage
}

// newAgents configures three servers followed by a client agent, with their logs and data under dir. It does not start them.
func newAgents(t *testing.T, dir string) (agents []*agent) {
	t.Helper()
	c := proccluster.New(t, proccluster.Config{Servers: 3, Clients: 1, Settings: map[string]any{
		"retry_interval": "500ms", "log_level": cmp.Or(os.Getenv("SOAK_LOG"), "INFO"),
		"performance": map[string]any{"raft_multiplier": 1}, "limits": map[string]any{"http_max_conns_per_client": 2000},
	}})
	for _, a := range c.Agents() {
		a.Set(map[string]any{"data_dir": filepath.Join(dir, a.Name), "retry_join": proccluster.Addrs("serf_lan", c.Servers...)})
		a.LogPath, a.Ports["dns"], a.Ports["serf_wan"] = filepath.Join(dir, a.Name+".log"), -1, -1
		client, err := api.NewClient(&api.Config{Address: a.Addr("http"), HttpClient: &http.Client{
			Transport: &http.Transport{MaxIdleConnsPerHost: 512, IdleConnTimeout: time.Minute}}})
		proccluster.Must(t, err)
		agents = append(agents, &agent{Agent: a, server: a != c.Client(0), client: client})
	}
	return agents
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
	u := a.Usage()
	values = map[string]float64{}
	if u.Memory > 0 { // the process is running
		values["files"], values["MB"] = float64(u.Files), u.Memory
	}
	if metrics, err := a.client.Agent().Metrics(); err == nil {
		for _, g := range metrics.Gauges {
			if strings.HasSuffix(g.Name, "runtime.num_goroutines") {
				values["goroutines"] = float64(g.Value)
			}
		}
	}
	cores = (u.CPU - a.sampledCPU).Seconds() / elapsed.Seconds()
	a.sampledCPU = u.CPU
	return values, cores, u.Uptime
}
