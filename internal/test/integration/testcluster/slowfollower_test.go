package testcluster

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// fallBehind gives a follower a disk that stores about 1 MiB every 2 s, and commits half a minute's worth without it.
func fallBehind(leader, follower *Node) {
	follower.Disk.SetDelay(2 * time.Second)
	for range 48 {
		leader.Put("bulk", strings.Repeat("x", 500_000))
	}
}

func TestSlowFollowerServesNoOldData(t *testing.T) {
	t.Parallel()
	const accessor, secret = "aaaaaaaa-0000-4000-8000-000000000001", "bbbbbbbb-0000-4000-8000-000000000001"
	Run(t, 3, 4, aclDenyConfig, func(c *Cluster) {
		leader, slow := c.Leader(), c.Follower()
		c.Eventually("the token is created", func() bool {
			return leader.Request("PUT", "/v1/acl/token",
				`{"AccessorID": "`+accessor+`", "SecretID": "`+secret+`", "Policies": [{"Name": "global-management"}]}`).OK()
		})
		leader.Put("key", "old")
		c.Sleep(time.Second)
		fallBehind(leader, slow)
		leader.Put("key", "new")
		leader.requireResponse(time.Second, "DELETE /v1/acl/token/"+accessor, http.StatusOK, "true")

		c.Sleep(4 * time.Second)
		r := slow.Request("GET", "/v1/kv/key?raw&stale", "")
		if age, _ := time.ParseDuration(r.Header.Get("X-Consul-LastContact") + "ms"); r.Body != "new" && age < 3900*time.Millisecond {
			c.Errorf("data that has been outdated for 4 s has a last contact of %s", age)
		}
		if r := slow.Request("GET", "/v1/kv/key?raw&max_stale=2s", ""); r.Body == "old" {
			c.Error("max_stale did not apply")
		}

		c.Sleep(4 * time.Second)
		requireStalled(slow)
		for _, n := range c.Running() {
			if r := n.Request("PUT", "/v1/txn?stale", `[{"KV": {"Verb": "get", "Key": "key"}}]`); !n.Server && !strings.Contains(r.Body, `"bmV3"`) {
				c.Errorf("stale transaction at %s: %d %s", n.Name, r.Status, r.Body)
			}
			n.requireResponse(time.Second, "GET /v1/kv/key?raw&stale", http.StatusOK, "new")
			n.requireResponse(time.Second, "GET /v1/kv/key?stale&token="+secret, http.StatusForbidden, "ACL not found")
		}
		slow.Disk.SetDelay(0)
		c.Eventually("the follower is ready", func() bool { return slow.Request("GET", "/v1/agent/ready", "").OK() })
	})
}

func TestClusterServesWhileAllFollowersAreSlow(t *testing.T) {
	t.Parallel()
	Run(t, 3, 3, "", func(c *Cluster) {
		defer c.repairDisks()
		leader := c.Leader()
		leader.Put("key", "old")
		c.Sleep(time.Second)
		var waiters []<-chan Response
		for _, n := range c.Running() {
			waiters = append(waiters, blockOn(n, "key", "stale"))
			if n != leader {
				n.Disk.SetDelay(3 * time.Second)
			}
		}
		for range 20 {
			go leader.Request("PUT", "/v1/kv/other", "")
			for _, n := range c.Running() {
				n.requireResponse(time.Second, "GET /v1/kv/key?raw&stale", http.StatusOK, "old")
			}
			c.Node("c1").requireResponse(time.Second, "GET /v1/kv/?keys", http.StatusOK, "key")
			c.Sleep(time.Second)
		}
		c.Node("c1").Put("key", "new")
		for _, done := range waiters {
			if r := <-done; r.Body != "new" {
				c.Errorf("blocking query: %d %s", r.Status, r.Body)
			}
		}
	})
}
