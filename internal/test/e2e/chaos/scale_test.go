//go:build e2e

package chaos

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// TestManyAgents runs three servers and CHAOS_AGENTS client agents on one host, each client with a service and a check, and logs
// their idle resource usage over CHAOS_TIME (default 1m).
func TestManyAgents(t *testing.T) {
	count, err := strconv.Atoi(os.Getenv("CHAOS_AGENTS"))
	if err != nil {
		t.Skip("CHAOS_AGENTS is not set")
	}
	dir := workDir(t, "agents")
	n := newNetwork(t)
	h := n.addHost(t, "h")
	c := &cluster{network: n, dir: dir, http: n.http(20 * time.Second)}
	join := []string{h.address + ":20000", h.address + ":20001", h.address + ":20002"}
	var all []*agent
	begin := time.Now()
	for i := range 3 + count {
		overrides := map[string]any{"retry_join": join, "log_level": "WARN",
			// All agents share one address.
			"limits": map[string]any{"rpc_max_conns_per_client": 10 * (3 + count)}, "ports": map[string]any{"dns": -1, "serf_wan": -1, "grpc": -1,
				"grpc_tls": -1, "serf_lan": 20000 + i, "http": 30000 + i, "server": 40000 + i}}
		named := *h
		named.name = fmt.Sprintf("c%d", i-2)
		if i < 3 {
			named.name = fmt.Sprintf("s%d", i+1)
			overrides["server"], overrides["bootstrap_expect"] = true, 3
		}
		a := c.newAgent(t, &named, overrides)
		a.URL = fmt.Sprintf("http://%s:%d", h.address, 30000+i)
		proccluster.Must(t, a.Start())
		all = append(all, a)
		if i == 2 { // wait for the servers before starting clients
			c.servers, c.client = all[:2], all[2]
			if err := c.ready(30 * time.Second); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, a := range all[3:] {
		registerService(t, a)
	}
	t.Logf("%d agents started and registered after %s", len(all), time.Since(begin).Round(time.Millisecond))
	awaitPassing(t, all, begin)
	time.Sleep(20 * time.Second) // let startup work finish
	measure(t, all, envDuration(t, "CHAOS_TIME", time.Minute))
}

// registerService registers a service with a check, retrying until the agent responds.
func registerService(t *testing.T, a *agent) {
	t.Helper()
	body := fmt.Sprintf(`{"Name":"web","ID":"web","Port":80,"Check":{"TCP":%q,"Interval":"10s","Timeout":"1s"}}`, strings.TrimPrefix(a.URL, "http://"))
	proccluster.Must(t, a.Await(time.Minute, func() error { return a.Call("PUT", "/v1/agent/service/register", body, nil) }))
}

// awaitPassing waits until the last agent reports all node and service checks as passing in the catalog.
func awaitPassing(t *testing.T, all []*agent, since time.Time) {
	t.Helper()
	proccluster.Eventually(t, "all checks pass", func() error {
		var passing []struct{ CheckID string }
		err := all[len(all)-1].get("/v1/health/state/passing", &passing)
		if err == nil && len(passing) != len(all)+len(all)-3 {
			err = fmt.Errorf("%d checks pass", len(passing))
		}
		return err
	})
	t.Logf("all are passing in the catalog %s after the start", time.Since(since).Round(time.Millisecond))
}

// measure logs the agents' resource usage over an interval.
func measure(t *testing.T, all []*agent, interval time.Duration) {
	t.Helper()
	kinds := map[string][][2]proccluster.Usage{"servers": make([][2]proccluster.Usage, 3), "clients": make([][2]proccluster.Usage, len(all)-3)}
	sample := func(slot int) {
		for i, a := range all {
			if i < 3 {
				kinds["servers"][i][slot] = a.Usage()
			} else {
				kinds["clients"][i-3][slot] = a.Usage()
			}
		}
	}
	sample(0)
	begin := time.Now()
	time.Sleep(interval)
	sample(1)
	t.Log("\n" + usageTable(kinds, time.Since(begin)))
}
