package testcluster

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// snapshotNow makes a server write a Raft snapshot, which is its state after a restart.
func (n *Node) snapshotNow() {
	n.cluster.Helper()
	n.cluster.Sleep(time.Second)
	if a := n.Request("GET", "/v1/snapshot?stale", ""); !a.OK() {
		n.cluster.Fatalf("snapshot at %s: %d %s", n.Name, a.Status, a.Body)
	}
}

func TestRestartedServerDoesNotServeItsSnapshot(t *testing.T) {
	t.Parallel()
	config := strings.Replace(aclDenyConfig, "tokens {", `tokens { agent_recovery = "rescue"`, 1)
	Run(t, 3, 1, config, func(c *Cluster) {
		leader, first, client := c.Leader(), c.Follower(), c.Node("c1")
		leader.Put("color", "old")
		revoked, revoke := revocableToken(t, leader, first)
		first.snapshotNow()
		leader.Put("color", "new")
		revoke()
		c.Sleep(time.Second)
		servers := c.servers()
		for _, n := range servers {
			n.Crash()
		}
		first.Start()
		c.Sleep(15 * time.Second)

		for _, request := range []string{"GET /v1/kv/color?stale", "GET /v1/kv/color?stale&index=1&wait=1s", "GET /v1/catalog/nodes?stale",
			"GET /v1/snapshot?stale", "GET /v1/operator/autopilot/configuration?stale", "GET /v1/acl/token/self?stale&token=" + revoked,
			"GET /v1/agent/self?token=" + revoked, "PUT /v1/agent/maintenance?enable=true&token=" + revoked} {
			method, path, _ := strings.Cut(request, " ")
			for _, n := range []*Node{first, client} {
				a := n.Request(method, path, "")
				if a.OK() || n == first && !strings.HasPrefix(a.Body, "No cluster leader") {
					t.Errorf("%s at %s: %d %.100s", request, n.Name, a.Status, a.Body)
				}
			}
		}
		// An operator can still diagnose and end the outage.
		for _, path := range []string{"/v1/status/leader", "/v1/status/peers", "/v1/agent/members?token=rescue", "/v1/agent/self?token=rescue"} {
			if a := first.Request("GET", path, ""); !a.OK() {
				t.Errorf("%s: %d %s", path, a.Status, a.Body)
			}
		}

		for _, n := range servers {
			if n != first {
				n.Start()
			}
		}
		c.WaitStable()
		if got, err := first.Value("color", "stale"); got != "new" {
			t.Errorf("stale read after the election: %q, %v", got, err)
		}
		if a := first.Request("GET", "/v1/agent/self?token="+revoked, ""); a.Status != http.StatusForbidden {
			t.Errorf("revoked token after the election: %d %.100s", a.Status, a.Body)
		}
	})
}

// The leader backs off from a follower that is down, so heartbeats reach it seconds before the log does.
func TestRestartedFollowerDoesNotRewind(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		leader, follower := c.Leader(), c.Follower()
		leader.Put("color", "old")
		follower.snapshotNow()
		leader.Put("color", "new")
		c.Sleep(time.Second)
		for range 3 {
			follower.Crash()
			c.Sleep(6 * time.Second)
			follower.Start()
			c.Eventually("a stale read succeeds", func() bool {
				got, err := follower.Value("color", "stale")
				if err == nil && got != "new" {
					t.Fatalf("stale read returned %q", got)
				}
				return err == nil
			})
		}
	})
}

// A server catches up by itself, so it serves stale reads in a later outage even if nothing was read before.
func TestIdleRestartedServerServesStaleReadsInOutage(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, "", func(c *Cluster) {
		leader, follower := c.Leader(), c.Follower()
		leader.Put("color", "new")
		follower.Crash()
		follower.Start()
		c.Sleep(30 * time.Second)
		c.Cut(follower)
		c.Sleep(30 * time.Second)
		if got, err := follower.Value("color", "stale"); got != "new" {
			t.Errorf("stale read: %q, %v", got, err)
		}
	})
}

// A client agent's stale read moves on at once from a restarted server to one that has kept running.
func TestStaleReadSkipsRestartedServer(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Run(t, 5, 1, "", func(c *Cluster) {
		client, servers := c.Node("c1"), c.servers()
		for i, survivor := range servers {
			key := "color/" + survivor.Name
			c.Leader().PutWithRetry(key, "new")
			c.Sleep(time.Second)
			for _, n := range servers {
				if n != survivor {
					n.Crash()
				}
			}
			restarted := servers[(i+1)%len(servers)]
			restarted.Start()
			c.Sleep(30 * time.Second)
			if a := client.requestWithin(time.Second, "GET", "/v1/kv/"+key+"?stale&raw", ""); a.Body != "new" {
				t.Errorf("with %s running and %s restarted: %d %s", survivor.Name, restarted.Name, a.Status, a.Body)
			}
			for _, n := range servers {
				if n != survivor && n != restarted {
					n.Start()
				}
			}
			c.WaitStable()
			c.Sleep(30 * time.Second)
		}
	})
}
