package testcluster

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// freshModes are the consistency modes that return the latest state.
var freshModes = []string{"", "consistent"}

func TestSmokeWritesAndReadsEverywhere(t *testing.T) {
	t.Parallel()
	Run(t, 3, 2, "", func(c *Cluster) {
		for i, n := range c.Running() {
			key := fmt.Sprintf("k%d", i)
			n.Put(key, n.Name)
			for _, reader := range c.Running() {
				for _, mode := range freshModes {
					if v, err := reader.Value(key, mode); v != n.Name || err != nil {
						t.Errorf("%s wrote, %s reads %q, %v with mode %q", n.Name, reader.Name, v, err, mode)
					}
				}
			}
		}
	})
}

// A stale read that would exceed max_stale is served as a default read, and the response header says so.
func TestMaxStaleFallsBackToLeader(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		f := c.Follower()
		for limit, want := range map[string]string{"1m": "stale", "1ns": "leader"} {
			c.Eventually("an answer is no older than "+limit, func() bool {
				a := f.Request("GET", "/v1/catalog/nodes?stale&max_stale="+limit, "")
				return a.OK() && a.Header.Get("X-Consul-Effective-Consistency") == want
			})
		}
	})
}

func TestSmokeLeaderCutOff(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		old := c.Leader()
		old.Put("a", "1")
		c.Cut(old)
		start := time.Now()
		c.Eventually("the others have a leader", func() bool {
			return slices.ContainsFunc(c.Running(), func(n *Node) bool { return n != old && n.IsLeader() })
		})
		t.Logf("a new leader after %s", time.Since(start))
		c.Node("c1").PutWithRetry("a", "2")
		c.Eventually("the old leader steps down", func() bool { return !old.IsLeader() })
		for _, mode := range freshModes {
			if v, err := old.Value("a", mode); err == nil {
				t.Errorf("the side without a quorum answers %q with mode %q", v, mode)
			}
		}
		if a := old.Request("PUT", "/v1/kv/b", "x"); a.OK() || !strings.Contains(a.Body, "No cluster leader") {
			t.Errorf("the side without a quorum accepted a write: %d %s", a.Status, a.Body)
		}
		if a := old.Request("GET", "/v1/kv/a?raw&stale", ""); a.Body != "1" || a.Header.Get("X-Consul-Knownleader") != "false" {
			t.Errorf("stale: %q, known leader: %s", a.Body, a.Header.Get("X-Consul-Knownleader"))
		}
		c.Heal()
		healed := time.Now()
		// Gossip can recover before the RPC connection to the leader does, so a read may need the retries of guarantee 1.
		var value string
		c.Eventually("the old leader serves reads", func() bool {
			var err error
			value, err = old.Value("a", "")
			return err == nil
		})
		if elapsed := time.Since(healed); value != "2" || elapsed > 30*time.Second {
			c.Errorf("the first read returned %q, %s after healing", value, elapsed)
		}
	})
}

func TestSmokeClientFailsOver(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		client.Put("a", "1")
		for range 2 { // with three servers one may be gone at a time
			leader := c.Leader()
			leader.Crash()
			client.PutWithRetry("a", leader.Name)
			if v, err := client.Value("a", "consistent"); v != leader.Name || err != nil {
				t.Errorf("%q, %v", v, err)
			}
			leader.Start()
			c.WaitStable()
		}
	})
}

// A client agent that cannot reach one healthy server uses the others.
func TestClientAvoidsUnreachableServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		for _, unreachable := range c.Running()[:3] {
			c.Net.Cut(client.Addr, unreachable.Addr)
			for _, r := range []struct{ method, path string }{{"GET", "/v1/kv/none"}, {"GET", "/v1/kv/none?stale"}, {"PUT", "/v1/kv/a"}} {
				want := http.StatusOK
				if r.method == "GET" {
					want = http.StatusNotFound
				}
				if failed := client.countFailures(60, r.method, r.path, want); failed > 3 {
					t.Errorf("without %s %d of 60 fail: %s %s", unreachable.Name, failed, r.method, r.path)
				}
			}
			c.Net.HealAll()
			c.Sleep(3 * time.Minute)
		}
	})
}

// A client agent avoids a server that is partitioned from its peers.
func TestClientAvoidsLeaderlessServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		for _, isolated := range c.servers() {
			c.cutFromServers(isolated)
			c.Sleep(30 * time.Second)
			for _, method := range []string{"PUT", "GET"} {
				if failed := client.countFailures(60, method, "/v1/kv/a", http.StatusOK); failed > 0 {
					t.Errorf("with %s isolated, %d of 60 requests failed: %s", isolated.Name, failed, method)
				}
			}
			c.Net.HealAll()
			c.WaitStable()
		}
	})
}

// A single datacenter works with the WAN pool disabled.
func TestClusterWithoutWANPool(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, `ports { serf_wan = -1 }`, func(c *Cluster) {
		c.Node("c1").Put("k", "v")
		if a := c.Node("c1").Request("GET", "/v1/kv/k?dc=dc2", ""); a.OK() || !strings.Contains(a.Body, "No path to datacenter") {
			t.Errorf("%d %s", a.Status, a.Body)
		}
	})
}

func TestSmokeRollingRestart(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		for i, name := range []string{"s1", "s2", "s3"} {
			n := c.Node(name)
			n.Shutdown()
			client.PutWithRetry(fmt.Sprintf("while/%s", name), "x")
			n.Start()
			c.WaitStable()
			if got := strings.Count(client.Get("/v1/kv/while/?keys"), "while/"); got != i+1 {
				t.Errorf("%d keys after restart %d", got, i+1)
			}
		}
	})
}

func TestServersRestartAtNewAddresses(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		c.Leader().Put("a", "1")
		for _, n := range c.Running() {
			n.Shutdown()
		}
		for i, n := range c.all {
			n.Addr = fmt.Sprintf("10.0.1.%d", i+1)
		}
		for _, n := range c.all {
			n.Start()
		}
		c.WaitStable()
		if v, err := c.Leader().Value("a", "consistent"); v != "1" || err != nil {
			t.Errorf("%q, %v", v, err)
		}
		c.Follower().Put("a", "2")
	})
}

func TestServerReplaced(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, `autopilot { server_stabilization_time = "1s" }`, func(c *Cluster) {
		dead := c.Follower()
		dead.Kill()
		c.Add("s4", true)
		c.Eventually("the new server replaces the dead voter", func() bool {
			v := c.Voters()
			return len(v) == 3 && slices.Contains(v, "s4") && !slices.Contains(v, dead.Name)
		})
	})
}

func TestGrowAndShrink(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, `autopilot { server_stabilization_time = "1s" }`, func(c *Cluster) {
		c.Add("s4", true)
		c.Add("s5", true)
		c.Eventually("there are five voters", func() bool { return len(c.Voters()) == 5 })
		for range 2 {
			c.Leader().Quit()
			c.Node("c1").PutWithRetry("a", "x")
		}
		c.Eventually("there are three voters", func() bool { return len(c.Voters()) == 3 })
	})
}

func TestLossyNodeStaysAlive(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Run(t, 3, 2, "", func(c *Cluster) {
		c.Net.Loss(c.Node("c2").Addr, 0.3)
		leader := c.Leader()
		for range 60 {
			c.Sleep(5 * time.Second)
			if !leader.seesAlive(c.Running()) {
				t.Fatal("a node that loses 30% of its packets was declared dead")
			}
		}
		if c.Leader() != leader {
			t.Error("the leader has changed")
		}
	})
}

// addOtherCluster adds a server that forms its own cluster, and waits until it advertises that cluster's ID.
func (c *Cluster) addOtherCluster(name string) *Node {
	c.Helper()
	n := c.Add(name, true, "bootstrap_expect = 1", "retry_join = []")
	c.Eventually("the other cluster has an ID", func() bool { return n.Get("/v1/status/leader") != `""` })
	c.Sleep(time.Second) // a background task copies the ID to the gossip tags
	return n
}

func TestOtherClusterIsRefused(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		other := c.addOtherCluster("s9")
		if a := other.Request("PUT", "/v1/agent/join/"+c.Node("s1").Addr, ""); a.OK() {
			t.Errorf("two clusters have merged: %s", other.Get("/v1/agent/members"))
		}
		other.Shutdown()
	})
}

func TestMismatchedBootstrapExpect(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		c.Add("s1", true, "bootstrap_expect = 3")
		c.Add("s2", true, "bootstrap_expect = 2")
		c.Add("s3", true, "read_replica = true") // it does not count
		c.Sleep(time.Minute)
		if c.leader() != nil {
			t.Error("servers with different bootstrap_expect values formed a cluster")
		}
		for name, want := range map[string]string{"s1": "server s2 has bootstrap_expect = 2, but this server has 3", "s2": "server s1 has bootstrap_expect = 3, but this server has 2"} {
			if log := c.Node(name).log.String(); strings.Count(log, want) != 1 {
				t.Errorf("the log of %s should contain exactly once: %s\n%s", name, want, log)
			}
		}
		a := c.Node("s1").Request("GET", "/v1/kv/a", "")
		if want := "No cluster leader (no voters yet: 2 of bootstrap_expect = 3 servers are known)"; a.Body != want {
			t.Errorf("%d %s", a.Status, a.Body)
		}
	})
}

// The bootstrapping server starts an election immediately, not after the heartbeat timeout (5 to 10 s here).
func TestNewClusterElectsLeaderPromptly(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "performance { raft_multiplier = 5 }", func(c *Cluster) {
		for i := range 3 {
			c.Add(fmt.Sprintf("s%d", i+1), true, "bootstrap_expect = 3")
		}
		c.Sleep(3 * time.Second)
		if c.leader() == nil {
			t.Error("there is no leader yet")
		}
	})
}

// Neither a restarted single server nor the followers of a crashed leader wait for the heartbeat timeout.
func TestWritesResumePromptlyAfterCrash(t *testing.T) {
	t.Parallel()
	for _, servers := range []int{1, 3} {
		Run(t, servers, 0, "performance { raft_multiplier = 5 }", func(c *Cluster) {
			n := c.Leader()
			n.Put("key", "before")
			var start time.Time
			if servers == 1 {
				n.Crash()
				start = time.Now()
				n.Start()
			} else {
				leader := n
				n, start = c.Follower(), time.Now()
				c.Net.Kill(leader.Addr) // Crash also waits for the agent to stop, which takes fake time.
				defer leader.stop()
			}
			n.PutWithRetry("key", "after")
			if took, limit := time.Since(start), 700*time.Millisecond; took > limit {
				t.Errorf("%d servers: the next write succeeded after %s, want at most %s", servers, took, limit)
			}
		})
	}
}

// With more servers than bootstrap_expect, exactly one bootstraps and all become voters.
func TestMoreServersThanExpected(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, `autopilot { server_stabilization_time = "1s" }`, func(c *Cluster) {
		for i := range 5 {
			c.Add(fmt.Sprintf("s%d", i+1), true, "bootstrap_expect = 3")
		}
		c.WaitStable()
		c.Eventually("all servers are voters", func() bool { return len(c.Voters()) == 5 })
		bootstraps := 0
		for _, n := range c.all {
			bootstraps += strings.Count(n.log.String(), "found the expected servers, bootstrapping the cluster")
		}
		if bootstraps != 1 {
			t.Errorf("%d servers bootstrapped a cluster", bootstraps)
		}
	})
}

func TestSmokeEventsReachMatchingNodes(t *testing.T) {
	t.Parallel()
	Run(t, 3, 2, "", func(c *Cluster) {
		if a := c.Node("c1").Request("PUT", "/v1/event/fire/deploy?node=^s", "now"); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		c.Sleep(5 * time.Second)
		for _, n := range c.Running() {
			if got := strings.Contains(n.Get("/v1/event/list?name=deploy"), `"Payload":"bm93"`); got != n.Server {
				t.Errorf("%s has the event: %t", n.Name, got)
			}
		}
	})
}

// A blocking query survives a leader change and returns the next write.
func TestSmokeBlockingQuerySurvivesLeaderChange(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		client.Put("a", "1")
		index := client.Request("GET", "/v1/kv/a", "").Header.Get("X-Consul-Index")
		done := make(chan Response, 1)
		go func() { done <- client.Request("GET", "/v1/kv/a?raw&wait=25s&index="+index, "") }()
		c.Sleep(time.Second)
		c.Leader().Crash()
		c.Sleep(3 * time.Second)
		client.PutWithRetry("a", "2")
		if a := <-done; a.Body != "2" {
			t.Errorf("%d %s", a.Status, a.Body)
		}
	})
}

// A client agent's service is discoverable only while the agent is alive.
func TestSmokeServicesOfClients(t *testing.T) {
	t.Parallel()
	Run(t, 3, 2, "", func(c *Cluster) {
		for _, name := range []string{"c1", "c2"} {
			if a := c.Node(name).Request("PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 80}`); !a.OK() {
				t.Fatalf("%d %s", a.Status, a.Body)
			}
		}
		found := func() int {
			return strings.Count(c.Node("c1").Get("/v1/health/service/web?passing"), `"ID":"web"`)
		}
		c.Eventually("both are found", func() bool { return found() == 2 })
		c.Node("c2").Kill()
		c.Eventually("the dead one is not found", func() bool { return found() == 1 })
		c.Node("c2").Start()
		c.Eventually("the restarted instance is found", func() bool { return found() == 2 })
		c.Node("c2").Quit()
		c.Eventually("the node is deregistered", func() bool { return !strings.Contains(c.Node("s1").Get("/v1/catalog/nodes"), `"Node":"c2"`) })
	})
}

// The endpoints that Consul documents as agent-cached are served while the servers are down, with an Age header.
func TestAgentCacheServesDuringServerOutage(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		client, server := c.Node("c1"), c.Node("s1")
		if a := client.Request("POST", "/v1/query", `{"Name": "q", "Service": {"Service": "consul"}}`); !a.OK() {
			t.Fatalf("%d %s", a.Status, a.Body)
		}
		paths := []string{"/v1/agent/connect/ca/roots", "/v1/agent/connect/ca/roots?pem=true", "/v1/query/q/execute?cached", "/v1/catalog/services?cached", "/v1/health/service/consul?cached"}
		before := map[string]string{}
		for _, path := range paths {
			a := client.Request("GET", path, "")
			if before[path] = a.Body; !a.OK() {
				t.Fatalf("%s: %d %s", path, a.Status, a.Body)
			}
		}
		server.Kill()
		c.Sleep(time.Minute)
		for _, path := range paths {
			start := time.Now()
			a := client.Request("GET", path, "")
			if took := time.Since(start); !a.OK() || took > time.Millisecond || !strings.Contains(path, "/query/") && a.Body != before[path] {
				t.Errorf("%s without servers: %d %.200s after %s", path, a.Status, a.Body, took)
			}
			if age, _ := strconv.Atoi(a.Header.Get("Age")); strings.HasSuffix(path, "cached") && (age < 50 || age > 70) {
				t.Errorf("%s: age %q", path, a.Header.Get("Age"))
			}
		}
		server.Start()
	})
}
