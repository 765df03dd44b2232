package testcluster

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestReadiness(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, aclDenyConfig, func(c *Cluster) {
		expect := func(n *Node, query string, status int, body string) {
			t.Helper()
			if a := n.Request("GET", "/v1/agent/ready?token=unknown&"+query, ""); a.Status != status || !strings.Contains(a.Body, body) {
				t.Errorf("%s at %s: %d %q, want %d %q", query, n.Name, a.Status, a.Body, status, body)
			}
		}
		leader, follower, client := c.Leader(), c.Follower(), c.Node("c1")
		expect(leader, "voter", http.StatusOK, "")
		expect(follower, "voter", http.StatusOK, "")
		expect(client, "", http.StatusOK, "")
		expect(client, "voter", http.StatusServiceUnavailable, "not a server")

		follower.Crash()
		leader.Put("color", "new")
		c.Sleep(6 * time.Second)
		follower.Start()
		c.Eventually("the restarted server is ready", func() bool { return follower.Request("GET", "/v1/agent/ready?voter", "").OK() })
		expect(follower, "voter&leaderless", http.StatusOK, "")
		c.Cut(follower)
		if got, err := follower.Value("color", "stale"); got != "new" {
			t.Errorf("ready server has %q, %v", got, err)
		}
		expect(follower, "", http.StatusServiceUnavailable, "no leader confirms")
		for range 10 {
			expect(follower, "voter&leaderless", http.StatusOK, "")
			c.Sleep(2 * time.Second)
		}
		follower.Crash()
		follower.Start()
		c.Cut(follower)
		expect(follower, "voter&leaderless", http.StatusServiceUnavailable, "no leader confirms")
		c.Heal()
		c.WaitStable()

		replica := c.Add("s4", true, "read_replica = true")
		c.Eventually("the read replica is ready", func() bool { return replica.Request("GET", "/v1/agent/ready", "").OK() })
		expect(replica, "voter", http.StatusServiceUnavailable, "not a voter")
		expect(replica, "voter&leaderless", http.StatusServiceUnavailable, "not a voter")
	})
}
