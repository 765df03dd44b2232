package testcluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestClientAvoidsServerWithoutLeader(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, strings.Replace(aclDenyConfig, "tokens {", `token_ttl = "2s" tokens {`, 1), func(c *Cluster) {
		client := c.Node("c1")
		for _, n := range c.servers() { // the client prefers one of them
			token := c.Leader().writeACL("PUT", "token", `{"Policies": [{"Name": "global-management"}]}`)
			c.Sleep(time.Second)
			c.cutFromServers(n)
			c.Sleep(10 * time.Second)
			c.Leader().Put("k", n.Name)
			c.Leader().writeACL("DELETE", "token/"+token.AccessorID, "")
			for range 5 {
				c.Sleep(3 * time.Second)
				if a := client.Request("GET", "/v1/agent/self?token="+token.SecretID, ""); a.Status != http.StatusForbidden {
					c.Fatalf("a deleted token gets status %d while %s is cut off", a.Status, n.Name)
				}
				if a := client.Request("GET", "/v1/kv/k?stale&raw", ""); a.Body != n.Name {
					c.Fatalf("a stale read gets %d %q while %s is cut off", a.Status, a.Body, n.Name)
				}
			}
			c.Heal()
			c.WaitStable()
			c.Sleep(30 * time.Second)
		}
	})
}

func (c *Cluster) blockGossip(n *Node) {
	c.Net.BlockIncoming(n.Addr, 8301)
	c.Net.BlockOutgoing(n.Addr, 8301)
}

// createSessionOn creates a session that ends if the node fails or is deregistered, and returns a function that checks it.
func (c *Cluster) createSessionOn(n *Node) (expectValid func()) {
	c.Eventually("a session is created", func() bool {
		return c.Leader().Request("PUT", "/v1/session/create", fmt.Sprintf(`{"Node": %q}`, n.Name)).OK()
	})
	return func() {
		if !strings.Contains(c.Leader().Get("/v1/session/node/"+n.Name), `"ID"`) {
			c.Errorf("the healthy node %s lost its session", n.Name)
		}
	}
}

func TestLeaderWithoutGossipFailsNoHealthyNode(t *testing.T) {
	t.Parallel()
	Run(t, 3, 2, "", func(c *Cluster) {
		old := c.Leader()
		defer c.createSessionOn(c.Node("c1"))()
		defer c.createSessionOn(c.Follower())()
		c.blockGossip(old)
		c.Node("c2").Kill()
		c.Sleep(time.Minute)
		if !strings.Contains(c.Node("c1").Get("/v1/health/node/c2"), "critical") {
			c.Error("the dead agent is still passing")
		}
		if c.Leader() == old {
			c.Error("the server without gossip is still the leader")
		}
	})
}

func TestAutopilotKeepsServerThatFailsOnlyInGossip(t *testing.T) {
	t.Parallel()
	Run(t, 4, 0, "", func(c *Cluster) {
		n := c.Follower()
		c.blockGossip(n)
		c.Sleep(40 * time.Second)
		if peers := c.Leader().Get("/v1/status/peers"); !strings.Contains(peers, n.Addr) {
			c.Errorf("%s was removed although it replicates the log: %s", n.Addr, peers)
		}
	})
}

func TestRestartedLeaderWaitsForUnknownNodes(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		server, client := c.Leader(), c.Node("c1")
		expectValid := c.createSessionOn(client)
		server.Kill()
		client.Kill()
		server.RemoveRejoinList("local")
		server.Start()
		c.Sleep(30 * time.Second)
		expectValid()
		c.Eventually("the node is deregistered", func() bool { return !strings.Contains(server.Get("/v1/catalog/nodes"), `"c1"`) })
	})
}
