package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// Two servers that each bootstrapped a cluster never merge, whichever joins the other. Raft would mistake their logs for the same
// log.
func TestBootstrappedServersDoNotMerge(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, `autopilot { server_stabilization_time = "1s" }`, func(c *Cluster) {
		c.Add("s1", true, "bootstrap = true", `retry_join = ["10.0.0.2"]`)
		c.Add("s2", true, "bootstrap = true", `retry_join = ["10.0.0.1"]`)
		c.Sleep(time.Minute)
		for _, name := range []string{"s1", "s2"} {
			if n := c.Node(name); !n.IsLeader() || !slices.Equal(n.voters(), []string{name}) {
				t.Errorf("%s: leader %t, voters %q", name, n.IsLeader(), n.voters())
			}
		}
	})
}

// A server with another cluster's Raft log is not added as a voter.
func TestForeignLogIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, `autopilot { server_stabilization_time = "1s" }`, func(c *Cluster) {
		other := c.addOtherCluster("s9")
		other.Shutdown()
		other.hcl = nil
		other.Start()
		c.Sleep(time.Minute)
		if v := c.Voters(); slices.Contains(v, "s9") || len(v) != 3 {
			t.Errorf("voters: %q", v)
		}
		other.Shutdown()
	})
}

// A new leader reconciles against current membership, not the events it saw as a follower. A node that left and rejoined keeps its
// catalog entry and sessions.
func TestNewLeaderKeepsRejoinedNode(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		registered := func() bool { return strings.Contains(c.Leader().Get("/v1/catalog/nodes"), `"Node":"c1"`) }
		client.Quit()
		c.Eventually("the client is deregistered", func() bool { return !registered() })
		client.Start()
		c.Eventually("the client is registered again", registered)
		var session string
		c.Eventually("a session is created", func() bool {
			a := client.Request("PUT", "/v1/session/create", "")
			session = a.Body
			return a.OK()
		})
		c.WaitStable()
		c.Leader().Crash()
		c.Leader()
		c.Sleep(10 * time.Second)
		if id := strings.Split(session, `"`)[3]; !strings.Contains(c.Leader().Get("/v1/session/info/"+id), id) {
			t.Error("the new leader invalidated the session of a live node")
		}
	})
}

// An agent that restarts under a new name keeps its catalog node, although gossip still lists the old name as failed.
func TestRenamedAgentKeepsItsNode(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		old := c.Node("c1")
		old.Crash()
		dead := func() bool { return strings.Contains(c.Leader().Get("/v1/health/node/c1"), `"critical"`) }
		c.Eventually("the old name has failed", dead)
		c.Add("a1", false, fmt.Sprintf("data_dir = %q", filepath.Join(c.dir, "c1")))
		node := func(name string) bool {
			return strings.Contains(c.Leader().Get("/v1/catalog/nodes"), `"Node":"`+name+`"`)
		}
		c.Eventually("the node has the new name", func() bool { return node("a1") && !node("c1") })
		c.awaitLogged(`deregistered a renamed node .*node=c1 reason="its node ID was registered under the name a1" count=0`)
		for range 180 {
			if c.Sleep(time.Second); !node("a1") {
				t.Fatal("the renamed node was deregistered")
			}
		}
	})
}

// An agent that restarts immediately without its data replaces its old catalog node.
func TestAgentWithoutDataReplacesItsNode(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		node := func() string { return c.Leader().Get("/v1/catalog/nodes?filter=Node==c1") }
		id := regexp.MustCompile(`"ID":"[^"]+"`)
		before := id.FindString(node())
		client.Crash()
		if err := os.RemoveAll(filepath.Join(c.dir, "c1")); err != nil {
			t.Fatal(err)
		}
		client.Start()
		c.Eventually("the node has the new ID and the agent's metadata", func() bool {
			now := node()
			return id.FindString(now) != before && strings.Contains(now, `"consul-version"`)
		})
	})
}

// A server that restarts at the same address without its data replaces its old Raft peer and becomes a voter.
func TestServerWithoutDataReplacesItsPeer(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		lost := c.Follower()
		name := lost.Name
		lost.Crash()
		if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
			t.Fatal(err)
		}
		lost.Start()
		c.Eventually("the server is a voter again", func() bool { return len(c.Voters()) == 3 && slices.Contains(c.Voters(), name) })
		if peers := c.Leader().Get("/v1/operator/raft/configuration"); strings.Count(peers, `"ID"`) != 3 {
			t.Errorf("got %s", peers)
		}
	})
}

// Force-leave removes a failed server from both gossip pools, even through a client agent, which is only in the LAN pool.
func TestForcedServerLeavesBothPools(t *testing.T) {
	t.Parallel()
	Run(t, 4, 1, `autopilot { cleanup_dead_servers = false }`, func(c *Cluster) {
		pools := []string{"/v1/agent/members", "/v1/agent/members?wan=1"}
		c.Eventually("all servers are in the WAN pool", func() bool { return strings.Count(c.Leader().Get(pools[1]), `"Status":1`) == 4 })
		for _, via := range []*Node{c.Leader(), c.Node("c1")} {
			dead := c.Follower()
			dead.Crash()
			failed := func(pool string) bool { return strings.Contains(c.Leader().Get(pool), `"Status":4`) }
			for _, pool := range pools {
				c.Eventually("the server is marked failed", func() bool { return failed(pool) })
			}
			if got := via.Request("PUT", "/v1/agent/force-leave/"+dead.Name, ""); got.Status != 200 {
				t.Fatalf("got %v", got)
			}
			for _, pool := range pools {
				c.Eventually("the server has left", func() bool { return !failed(pool) })
			}
			c.awaitLogged(`member left, .*node=` + dead.Name + ` reason="its agent left the cluster, or was forced to leave" instances=1`)
		}
		c.awaitLogged(`forcing a failed server to leave the WAN pool: .*reason="it has left the LAN pool"`)
	})
}

// Pruning erases a server from the member list at once, before autopilot can see that it has left.
func TestPrunedServerLeavesRaft(t *testing.T) {
	t.Parallel()
	Run(t, 4, 0, `autopilot { cleanup_dead_servers = false }`, func(c *Cluster) {
		dead := c.Follower()
		dead.Crash()
		c.Eventually("the server is marked failed", func() bool { return strings.Contains(c.Leader().Get("/v1/agent/members"), `"Status":4`) })
		if got := c.Leader().Request("PUT", "/v1/agent/force-leave/"+dead.Name+"?prune", ""); !got.OK() {
			t.Fatalf("got %v", got)
		}
		c.Eventually("Raft has three voters", func() bool { return len(c.Voters()) == 3 })
		dead.Start()
		c.Eventually("the server votes again", func() bool { return len(c.Voters()) == 4 })
	})
}

// An agent started just before its server joins without waiting a full retry_interval. The early attempts do not use up retry_max.
func TestAgentsStartedTogetherJoinPromptly(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, `retry_interval = "30s" retry_max = 2`, func(c *Cluster) {
		client := c.Add("c1", false, `retry_join = ["10.0.0.2"]`)
		c.Sleep(2 * time.Second)
		c.Add("s1", true, "bootstrap_expect = 1", "retry_join = []")
		start := time.Now()
		c.WaitStable()
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("joining took %s", took)
		}
		client.Shutdown()
		c.Node("s1").Shutdown()
		start = time.Now()
		client.Start()
		err := <-client.Failed()
		if took := time.Since(start); took < 30*time.Second || took > time.Minute {
			t.Errorf("with no server running, the agent gave up after %s: %v", took, err)
		}
	})
}

// A read replica with bootstrap_expect waits for the voting servers to bootstrap.
func TestReplicaWaitsForTheServers(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, `autopilot { server_stabilization_time = "1s" } bootstrap_expect = 3`, func(c *Cluster) {
		c.Add("r", true, "read_replica = true", `node_id = "00000000-0000-4000-8000-000000000001"`)
		for i := range 3 {
			c.Add(fmt.Sprintf("s%d", i+1), true)
		}
		c.WaitStable()
		c.Eventually("the other servers are the voters", func() bool { return len(c.Voters()) == 3 && !slices.Contains(c.Voters(), "r") })
	})
}

// A restarted server has no gossip state yet. Live nodes keep their sessions, and a node that failed meanwhile is detected.
func TestRestartedServerKeepsLiveNodes(t *testing.T) {
	t.Parallel()
	Run(t, 1, 2, "", func(c *Cluster) {
		server := c.Node("s1")
		var session string
		c.Eventually("there is a session", func() bool {
			a := c.Node("c1").Request("PUT", "/v1/session/create", "")
			session = a.Body
			return a.OK()
		})
		server.Crash()
		c.Node("c2").Kill()
		c.Cut(c.Node("c1"))
		server.Start()
		c.Sleep(30 * time.Second)
		c.Heal()
		c.Eventually("the client has rejoined", func() bool { return server.seesAlive(c.Running()) })
		if id := strings.Split(session, `"`)[3]; !strings.Contains(server.Get("/v1/session/info/"+id), id) {
			t.Error("the session of a live node was invalidated")
		}
		c.Eventually("c2 is marked failed", func() bool { return strings.Contains(server.Get("/v1/health/node/c2"), `"critical"`) })
		c.awaitLogged(`marking a node as failed: node=c2 reason="its agent has not rejoined`)
	})
}
