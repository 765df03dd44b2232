package agent

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// An event reaches only the agents that match its node, service and tag filters.
func TestEventFilters(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir())
	lan := s.pools.lan.Addr()
	c, err := newTestAgent(t, ports(t)+fmt.Sprintf(`node_name = "c1" bind_addr = "127.0.0.1" data_dir = %q retry_join = [%q]`, t.TempDir(), lan))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Stop() })
	c.put("/v1/agent/service/register", `{"Name": "web", "Tags": ["blue"]}`)
	s.eventually("both agents are members", func() bool { return len(s.pools.lan.Members()) == 2 && len(c.pools.lan.Members()) == 2 })
	for _, path := range []string{"one?node=^n1$", "two?service=^web$&tag=blue", "none?service=web&tag=red", "consul?service=consul", "all"} {
		s.put("/v1/event/fire/"+path, "x")
	}
	for _, x := range []struct {
		agent *testAgent
		want  string
	}{{s, "all one"}, {c, "all two"}} {
		x.agent.eventually("the events are delivered", func() bool {
			events, _ := x.agent.events.Events()
			var names []string
			for _, e := range events {
				names = append(names, e.Name)
			}
			slices.Sort(names) // gossip does not preserve order
			return strings.Join(names, " ") == x.want
		})
	}
	s.LogStartup()
	// Container tooling waits for these lines.
	for _, line := range []string{"agent: Consul agent running!", "agent: Synced node info", "New leader elected: payload=n1"} {
		s.eventually("the log has "+line, func() bool { return strings.Contains(s.log.String(), line) })
	}
}

// The configuration sets the initial autopilot settings. Later changes through the API survive a restart.
func TestInitialAutopilotConfig(t *testing.T) {
	dir := t.TempDir()
	const path, hcl = "/v1/operator/autopilot/configuration", `autopilot { max_trailing_logs = 77 last_contact_threshold = "1s" }`
	t.Run("first", func(t *testing.T) {
		s := start(t, dir, hcl)
		if c := s.fields(s.get(path)); c["MaxTrailingLogs"] != 77.0 || c["LastContactThreshold"] != "1s" {
			t.Errorf("%v", c)
		}
		s.eventually("the server is healthy", func() bool {
			status, _ := s.call("GET", "/v1/operator/autopilot/health", "")
			return status == 200
		})
		s.put(path, `{"MaxTrailingLogs": 78}`)
	})
	s := start(t, dir, hcl)
	if c := s.fields(s.get(path)); c["MaxTrailingLogs"] != 78.0 || c["LastContactThreshold"] != "200ms" {
		t.Errorf("%v", c)
	}
}
