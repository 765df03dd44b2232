package testcluster

import (
	"strings"
	"testing"
	"time"
)

// The leader removes the node of an agent that has just compared its state with the catalog, and only then sees that agent alive. After a
// restart, that order is a race. Here a firewall holds back the agent's gossip instead.
func TestServicesReturnWithTheirAgent(t *testing.T) {
	t.Parallel()
	for name, query := range map[string]string{"force-leave": "", "prune": "?prune"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			Run(t, 1, 0, "", func(c *Cluster) {
				server := c.Leader()
				client := c.Add("c1", false, `service { name = "web" } gossip_lan { probe_interval = "2m" }`) // it must not declare the server failed
				passes := func() bool { return strings.Contains(server.Get("/v1/health/service/web?passing"), `"web"`) }
				c.Eventually("the instance passes", passes)
				c.Net.BlockIncoming(client.Addr, 8301)
				c.Net.BlockOutgoing(client.Addr, 8301)
				c.Eventually("the failure is noticed", func() bool { return !passes() })
				client.manage("PUT", "/v1/agent/reload", "") // starts a full sync, as a restart does, and postpones the periodic one
				c.Sleep(2 * time.Second)
				server.manage("PUT", "/v1/agent/force-leave/c1"+query, "")
				c.Eventually("the node is removed", func() bool { return !strings.Contains(server.Get("/v1/catalog/nodes"), `"c1"`) })
				c.Heal()
				client.manage("PUT", "/v1/agent/join/"+server.Addr, "")
				c.WaitStable()
				c.Sleep(10 * time.Second)
				if !passes() {
					t.Error("the agent has been alive for 10 s, and its instance is missing")
				}
			})
		})
	}
}

func TestOrdinaryRestartCausesNoSyncRequest(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		server, client := c.Leader(), c.Add("c1", false, `service { name = "web" }`)
		c.Eventually("the instance is registered", func() bool { return strings.Contains(server.Get("/v1/catalog/services"), `"web"`) })
		client.Quit()
		c.Eventually("the node is removed", func() bool { return !strings.Contains(server.Get("/v1/catalog/nodes"), `"c1"`) })
		client.Start()
		c.WaitStable()
		c.Sleep(10 * time.Second)
		if strings.Contains(server.log.String(), "asking returned agents to sync") {
			t.Error("the leader asked an agent to sync that had done so by itself")
		}
	})
}
