package testcluster

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// awaitSavedServers waits until n has saved the address of every server, which it does within a second of their joins.
// A removed agent without a leader learns of its removal at those addresses.
func (c *enrolledCluster) awaitSavedServers(n *Node) {
	c.Helper()
	c.Eventually(n.Name+" has saved the servers' addresses", func() bool {
		saved := c.host(n).GossipAddresses()
		return !slices.ContainsFunc(c.Running(), func(s *Node) bool { return s.Server && !slices.Contains(saved, s.Addr+":8301") })
	})
}

// expectEvicted checks for a while that a removed agent that runs is in neither Raft nor the catalog, and gets no data or keys.
func (c *enrolledCluster) expectEvicted(n *Node) {
	c.Helper()
	leader := c.Leader()
	leader.PutWithRetry("secret", "new")
	c.operate("PUT", "/rotate-gossip-key", "")
	c.rotateCA("trust")
	for second := range 40 {
		for _, path := range []string{"/v1/operator/raft/configuration", "/v1/catalog/nodes"} {
			if r := leader.Request("GET", path, ""); !r.OK() || strings.Contains(r.Body, n.NodeID) {
				c.Fatalf("%s fails or lists %s: %s", path, n.Name, r.Body)
			}
		}
		for _, other := range c.Running() {
			if other == n && second < 15 { // it forwards reads with a valid token until it learns of its removal
				continue
			}
			if got, err := other.Value("secret", "stale"); (got == "new") != (other != n) {
				c.Fatalf("%s reads %q, %v", other.Name, got, err)
			}
		}
		c.Sleep(time.Second)
	}
	if slices.Contains(c.host(n).GossipKeys(), c.host(leader).GossipKeys()[0]) || len(c.host(n).Roots()) != 1 {
		c.Errorf("%s has the new gossip key or CA", n.Name)
	}
	if c.gauge(n, "renewal_overdue") == 0 {
		c.Errorf("%s does not report its removal", n.Name)
	}
	if c.Leader() != leader {
		c.Errorf("%s has caused an election", n.Name)
	}
}

func TestRemovedHostIsEvictedUntilItJoinsAgain(t *testing.T) {
	tier.Long(t)
	for _, role := range []string{"leader", "follower", "client"} {
		for _, returns := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/returns=%t", role, returns), func(t *testing.T) {
				runEnrolled(t, 3, 2, "", func(c *enrolledCluster) {
					c.awaitWorking()
					n := map[string]*Node{"leader": c.Leader(), "follower": c.Follower(), "client": c.Node("c1")}[role]
					c.awaitSavedServers(n)
					if returns {
						n.Kill()
						c.WaitStable()
					}
					c.operate("DELETE", "/host/"+n.Name+"?force&free", "")
					if returns {
						n.Start()
					}
					c.expectEvicted(n)

					n.Settings = fmt.Sprintf("enrollment { server_addresses = [%q] }", c.Leader().Addr)
					c.check(c.host(n).Join(c.Context(), map[bool]string{true: c.Founding.ServerToken, false: c.Founding.ClientToken}[n.Server]))
					c.awaitWorking()
					c.Eventually("all servers vote", func() bool { return len(c.Voters()) == 3 })
				})
			})
		}
	}
}

func TestEvictionOutlastsRestoreAndElection(t *testing.T) {
	runEnrolled(t, 3, 0, "", func(c *enrolledCluster) {
		c.awaitWorking()
		n, backup := c.Follower(), c.Leader().Get("/v1/snapshot")
		c.awaitSavedServers(n)
		n.Kill()
		c.operate("DELETE", "/host/"+n.Name+"?force", "")
		c.Leader().expectResponse("PUT /v1/snapshot", backup, http.StatusOK, "")
		if c.Sleep(time.Second); strings.Contains(c.Leader().Get("/v1/catalog/nodes"), n.NodeID) {
			c.Error("the restore has brought back the node")
		}
		c.awaitLogged(`deregistering a node from the catalog: node=` + n.Name + ` reason="the host was removed`)
		c.awaitLogged(`removing a server from the Raft configuration: node=` + n.Name + ` reason="the host was removed`)
		registration := fmt.Sprintf(`{"Node": %q, "ID": %q, "Address": %q}`, n.Name, n.NodeID, n.Addr)
		c.Leader().expectResponse("PUT /v1/catalog/register", registration, http.StatusConflict, "was removed")
		for _, other := range c.Running() {
			other.Kill()
			other.Start()
		}
		n.Start()
		c.Eventually("there is a leader", func() bool { return c.leader() != nil })
		c.Sleep(time.Second)
		c.expectEvicted(n)
		n.Kill()
	})
}

func TestSuccessorOfRemovedHostIsAdmitted(t *testing.T) {
	runEnrolled(t, 3, 1, "", func(c *enrolledCluster) {
		c.awaitWorking()
		for _, n := range []*Node{c.Node("s3"), c.Node("c1")} {
			n.Kill()
			c.operate("DELETE", "/host/"+n.Name+"?force&free", "")
			c.check(os.RemoveAll(n.Cfg.DataDir()))
			n.Start()
			c.awaitWorking()
		}
		c.Eventually("all servers vote", func() bool { return len(c.Voters()) == 3 })
	})
}

func TestRemovalNeedsHealthyQuorum(t *testing.T) {
	runEnrolled(t, 3, 0, "", func(c *enrolledCluster) {
		c.awaitWorking()
		refused := func(name string) {
			c.Leader().expectResponse("DELETE /v1/operator/cluster/host/"+name+"?force", "", http.StatusConflict, "no healthy quorum")
		}
		c.Node("s3").Kill()
		refused("s1")
		refused("s2")
		c.operate("DELETE", "/host/s3?force", "")
		c.operate("DELETE", "/host/s2?force", "")
		c.Node("s2").Kill()
		refused("s1")
	})
}
