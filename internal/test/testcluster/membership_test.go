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

// A server that makes a cluster of its own never becomes part of another one, whoever of them is told to join whom: their logs
// would be taken for the same.
func TestFoundersStayApart(t *testing.T) {
	Run(t, 0, 0, `autopilot { server_stabilization_time = "1s" }`, func(c *Cluster) {
		c.Add("s1", true, "bootstrap = true", `retry_join = ["10.0.0.2"]`)
		c.Add("s2", true, "bootstrap = true", `retry_join = ["10.0.0.1"]`)
		c.Sleep(time.Minute)
		for _, name := range []string{"s1", "s2"} {
			if n := c.Node(name); !n.Leads() || !slices.Equal(n.voters(), []string{name}) {
				t.Errorf("%s leads: %t, and %q vote", name, n.Leads(), n.voters())
			}
		}
	})
}

// A server that has been part of another cluster, and was told to join this one, is refused with the reason.
func TestForeignLogIsRefused(t *testing.T) {
	Run(t, 3, 0, `autopilot { server_stabilization_time = "1s" }`, func(c *Cluster) {
		other := c.Add("s9", true, "bootstrap_expect = 1", "retry_join = []")
		c.Eventually("another cluster", other.Leads)
		other.Shutdown()
		other.hcl = nil
		other.Start()
		c.Sleep(time.Minute)
		if v := c.Voters(); slices.Contains(v, "s9") || len(v) != 3 {
			t.Errorf("%q vote", v)
		}
		other.Shutdown()
	})
}

// A leader goes by who is there now, and not by what it heard while it followed: who has left and come back keeps its node, and
// with it all that hangs on that.
func TestNewLeaderKeepsWhoIsThere(t *testing.T) {
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		there := func() bool { return strings.Contains(c.Leader().Get("/v1/catalog/nodes"), `"Node":"c1"`) }
		client.Quit()
		c.Eventually("it has left", func() bool { return !there() })
		client.Start()
		c.Eventually("it is back", there)
		var session string
		c.Eventually("it has a session", func() bool {
			a := client.Ask("PUT", "/v1/session/create", "")
			session = a.Body
			return a.OK()
		})
		c.Settled()
		c.Leader().Crash()
		c.Leader()
		c.Sleep(10 * time.Second)
		if id := strings.Split(session, `"`)[3]; !strings.Contains(c.Leader().Get("/v1/session/info/"+id), id) {
			t.Error("the new leader has ended the session of a living node")
		}
	})
}

// An agent that comes back under another name takes its node along, though gossip still knows the old name as failed.
func TestRenamedAgentKeepsItsNode(t *testing.T) {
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
		for range 180 {
			if c.Sleep(time.Second); !node("a1") {
				t.Fatal("the node is away")
			}
		}
	})
}

// An agent that was replaced at once, without its data, takes the place of the one before.
func TestReplacedAgentTakesThePlace(t *testing.T) {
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
		c.Eventually("the node has the new id, and what the agent says of it", func() bool {
			now := node()
			return id.FindString(now) != before && strings.Contains(now, `"consul-version"`)
		})
	})
}

// A server that has lost its disk comes back to its address as a new one, and takes the place and the vote of the one before.
func TestServerWithoutItsDiskTakesThePlace(t *testing.T) {
	Run(t, 3, 0, "", func(c *Cluster) {
		lost := c.Follower()
		name := lost.Name
		lost.Crash()
		if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
			t.Fatal(err)
		}
		lost.Start()
		c.Eventually("it votes again", func() bool { return len(c.Voters()) == 3 && slices.Contains(c.Voters(), name) })
		if peers := c.Leader().Get("/v1/operator/raft/configuration"); strings.Count(peers, `"ID"`) != 3 {
			t.Errorf("got %s", peers)
		}
	})
}

// A server that is declared to have left is no failed member of either pool, also where that was said to a client agent, which is in one.
func TestForcedServerLeavesBothPools(t *testing.T) {
	Run(t, 4, 1, `autopilot { cleanup_dead_servers = false }`, func(c *Cluster) {
		pools := []string{"/v1/agent/members", "/v1/agent/members?wan=1"}
		c.Eventually("the WAN pool is whole", func() bool { return strings.Count(c.Leader().Get(pools[1]), `"Status":1`) == 4 })
		for _, asked := range []*Node{c.Leader(), c.Node("c1")} {
			dead := c.Follower()
			dead.Crash()
			failed := func(pool string) bool { return strings.Contains(c.Leader().Get(pool), `"Status":4`) }
			for _, pool := range pools {
				c.Eventually("its death is noticed", func() bool { return failed(pool) })
			}
			if got := asked.Ask("PUT", "/v1/agent/force-leave/"+dead.Name, ""); got.Status != 200 {
				t.Fatalf("got %v", got)
			}
			for _, pool := range pools {
				c.Eventually("it has left", func() bool { return !failed(pool) })
			}
		}
	})
}

// Who is started a little before the others need not wait for the next interval, and who has attempts left does not give up sooner.
func TestAgentsStartedTogetherMeet(t *testing.T) {
	Run(t, 0, 0, `retry_interval = "30s" retry_max = 2`, func(c *Cluster) {
		client := c.Add("c1", false, `retry_join = ["10.0.0.2"]`)
		c.Sleep(2 * time.Second)
		c.Add("s1", true, "bootstrap_expect = 1", "retry_join = []")
		begun := time.Now()
		c.Settled()
		if took := time.Since(begun); took > 10*time.Second {
			t.Errorf("they met after %s", took)
		}
		client.Shutdown()
		c.Node("s1").Shutdown()
		begun = time.Now()
		client.Start()
		err := <-client.Failed()
		if took := time.Since(begun); took < 30*time.Second || took > time.Minute {
			t.Errorf("nobody is there, and the agent gives up after %s: %v", took, err)
		}
	})
}

// A read replica that expects servers like all others waits for them to make a cluster.
func TestReplicaWaitsForTheServers(t *testing.T) {
	Run(t, 0, 0, `autopilot { server_stabilization_time = "1s" } bootstrap_expect = 3`, func(c *Cluster) {
		c.Add("r", true, "read_replica = true", `node_id = "00000000-0000-4000-8000-000000000001"`)
		for i := range 3 {
			c.Add(fmt.Sprintf("s%d", i+1), true)
		}
		c.Settled()
		c.Eventually("the others vote", func() bool { return len(c.Voters()) == 3 && !slices.Contains(c.Voters(), "r") })
	})
}

// A server that starts again does not yet know who is there. Those who were keep their nodes and sessions; who has died meanwhile is
// found out.
func TestRestartedServerKeepsWhoIsThere(t *testing.T) {
	Run(t, 1, 2, "", func(c *Cluster) {
		server := c.Node("s1")
		var session string
		c.Eventually("there is a session", func() bool {
			a := c.Node("c1").Ask("PUT", "/v1/session/create", "")
			session = a.Body
			return a.OK()
		})
		server.Crash()
		c.Node("c2").Kill()
		c.Cut(c.Node("c1"))
		server.Start()
		c.Sleep(30 * time.Second)
		c.Heal()
		c.Eventually("they have found each other", func() bool { return server.sees(c.Running()) })
		if id := strings.Split(session, `"`)[3]; !strings.Contains(server.Get("/v1/session/info/"+id), id) {
			t.Error("the session of a living node has ended")
		}
		c.Eventually("the death is seen", func() bool { return strings.Contains(server.Get("/v1/health/node/c2"), `"critical"`) })
	})
}
