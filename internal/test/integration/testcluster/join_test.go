package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// addJoining starts an agent whose retry_join has exactly the given hosts of 10.0.0.0/24. Agents are numbered from 1.
func (c *Cluster) addJoining(name string, server bool, hcl string, hosts ...int) *Node {
	n := c.newNode(name, server, hcl)
	n.RetryJoin = []string{}
	for _, host := range hosts {
		n.RetryJoin = append(n.RetryJoin, fmt.Sprintf("10.0.0.%d", host))
	}
	n.Start()
	return n
}

func (c *Cluster) checkNoneExited() {
	for _, n := range c.Running() {
		select {
		case err := <-n.Failed():
			c.Errorf("%s exited: %v", n.Name, err)
		default:
		}
	}
}

func (n *Node) putEventually(path, body string) {
	n.cluster.Eventually("PUT "+path+" succeeds", func() bool { return n.Request("PUT", path, body).OK() })
}

// Two servers first reach only themselves, then only each other. The third never joins anyone.
func TestRetryJoinContinuesUntilBootstrap(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "bootstrap_expect = 3 retry_max = 1", func(c *Cluster) {
		c.Net.Isolate("10.0.0.1")
		first := c.addJoining("s1", true, "", 1, 2, 3)
		c.addJoining("s2", true, "", 1, 2, 3)
		c.Sleep(time.Minute)
		if strings.Contains(first.log.String(), "joined the cluster") {
			t.Error("a join with itself was logged as a success")
		}
		c.Heal()
		c.Eventually("two servers see each other", func() bool { return first.seesAlive(c.Running()) })
		c.Sleep(time.Minute)
		c.addJoining("s3", true, "")
		c.WaitStable()
		c.checkNoneExited()
	})
}

func TestRetryJoinOfLoneServerIsQuiet(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, `bootstrap_expect = 1 retry_max = 1 retry_max_wan = 1 retry_join_wan = ["10.0.0.1"]`, func(c *Cluster) {
		s := c.addJoining("s1", true, "", 1)
		c.Sleep(2 * time.Minute)
		c.checkNoneExited()
		if !s.IsLeader() || strings.Contains(s.log.String(), "cannot join") {
			t.Error("want a leader without join warnings")
		}
	})
}

// The second client learns of the new server through gossip.
func TestRetryJoinFindsReplacedServer(t *testing.T) {
	t.Parallel()
	for _, stop := range []func(*Node){(*Node).Kill, (*Node).Quit} {
		Run(t, 0, 0, "retry_max = 2", func(c *Cluster) {
			old := c.addJoining("s1", true, "bootstrap_expect = 1")
			c.addJoining("c1", false, "", 1, 4)
			client := c.addJoining("c2", false, "", 1)
			c.WaitStable()
			stop(old)
			c.Sleep(time.Minute)
			c.addJoining("s2", true, "bootstrap_expect = 1")
			client.putEventually("/v1/kv/a", "1")
			c.checkNoneExited()
		})
	}
}

func TestRetryJoinKeepsServerOutOfNewCluster(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "bootstrap_expect = 1", func(c *Cluster) {
		old := c.addJoining("s1", true, "", 1, 2)
		old.putEventually("/v1/kv/a", "old")
		c.Sleep(30 * time.Second)
		fresh := c.addJoining("s2", true, "")
		fresh.putEventually("/v1/kv/a", "new")
		c.Sleep(time.Minute)
		for n, want := range map[*Node]string{old: "old", fresh: "new"} {
			if got := n.Get("/v1/kv/a?raw"); got != want || n.countAlive("/v1/agent/members") != 1 {
				t.Errorf("%s has %q, want %q and no other member", n.Name, got, want)
			}
		}
	})
}

func TestRetryJoinRespectsLeave(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		server := c.addJoining("s1", true, "bootstrap_expect = 1", 1, 2)
		client := c.addJoining("c1", false, "", 1)
		c.WaitStable()
		c.Sleep(30 * time.Second)
		staysOut := func(when string) {
			if c.Sleep(time.Minute); server.countAlive("/v1/agent/members") != 1 {
				t.Errorf("the client rejoined %s", when)
			}
		}
		if err := client.Leave(c.Context()); err != nil {
			t.Error(err)
		}
		staysOut("after leaving")
		client.Shutdown()
		client.RetryJoin = []string{}
		client.Start()
		staysOut("after a restart without retry_join")
	})
}

func TestRetryJoinWAN(t *testing.T) {
	t.Parallel()
	const entry = "/v1/config/service-defaults/web"
	for _, test := range []struct {
		name, primary string
		rebuilt       bool
	}{{"moved primary", "dc1", false}, {"rebuilt primary", "dc1", true}, {"rebuilt independent datacenter", "dc2", true}} {
		t.Run(test.name, func(t *testing.T) {
			Run(t, 0, 0, "bootstrap_expect = 1", func(c *Cluster) {
				local := c.addJoining("b1", true, fmt.Sprintf(`datacenter = "dc2" primary_datacenter = %q
					retry_join_wan = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]`, test.primary))
				federated := func() bool { return local.countAlive("/v1/agent/members?wan=1") == 2 }
				c.Sleep(90 * time.Second)
				remote := c.addJoining("a1", true, "")
				c.Eventually("the late datacenter is joined", federated)
				local.putEventually("/v1/config", `{"Kind": "service-defaults", "Name": "web"}`)
				c.Sleep(time.Minute)
				remote.Kill()
				c.Eventually("the datacenter has failed", func() bool { return !federated() })
				if test.rebuilt {
					c.addJoining("a2", true, "")
				} else {
					remote.Addr = "10.0.0.3"
					remote.RemoveRejoinList("remote")
					remote.Start()
				}
				if test.rebuilt && test.primary == "dc1" {
					c.Sleep(2 * time.Minute)
					if federated() || !local.Request("GET", entry, "").OK() || !strings.Contains(local.log.String(), "is a new cluster") {
						t.Error("want the new primary refused with a warning, and the config entry retained")
					}
					local.putEventually("/v1/agent/join/10.0.0.3?wan=1", "")
				}
				c.Eventually("the datacenter is joined again", federated)
			})
		})
	}
}

// In each case, only a repeated join could connect the empty primary at 10.0.0.4 to the secondary.
func TestRetryJoinWANKeepsReplicas(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const entry, lists = "/v1/config/service-defaults/web", `retry_join_wan = ["10.0.0.1", "10.0.0.2", "10.0.0.4"]`
	for _, joiner := range []string{"restarted secondary", "primary", "third datacenter"} {
		t.Run(joiner, func(t *testing.T) {
			Run(t, 0, 0, "bootstrap_expect = 1", func(c *Cluster) {
				hcl := map[string]string{joiner: lists}
				old := c.addJoining("a1", true, "")
				secondary := c.addJoining("b1", true, `datacenter = "dc2" primary_datacenter = "dc1" `+hcl["restarted secondary"])
				c.addJoining("c1", true, `datacenter = "dc3" `+hcl["third datacenter"])
				secondary.putEventually("/v1/agent/join/10.0.0.1?wan=1", "")
				old.putEventually("/v1/config", `{"Kind": "service-defaults", "Name": "web"}`)
				c.Eventually("the entry is replicated", func() bool { return secondary.Request("GET", entry, "").OK() })
				c.Sleep(time.Minute)
				old.Kill()
				if joiner == "restarted secondary" {
					secondary.Kill()
					secondary.Start()
				}
				c.Net.Isolate("10.0.0.4")
				c.addJoining("a2", true, hcl["primary"])
				c.Sleep(3 * time.Minute)
				c.Heal()
				if c.Sleep(3 * time.Minute); !secondary.Request("GET", entry, "").OK() {
					t.Error("the replicated config entry was deleted")
				}
			})
		})
	}
}

func TestRetryJoinWANFindsLatePrimary(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, `bootstrap_expect = 1 primary_datacenter = "dc1"`, func(c *Cluster) {
		c.addJoining("b1", true, `datacenter = "dc2"`)
		c.addJoining("c1", true, `datacenter = "dc3" retry_join_wan = ["10.0.0.1", "10.0.0.3"]`)
		c.Sleep(time.Minute)
		primary := c.addJoining("a1", true, "")
		c.Eventually("the federation forms", func() bool { return primary.countAlive("/v1/agent/members?wan=1") == 3 })
	})
}

func TestRetryJoinWANRespectsPrune(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "bootstrap_expect = 1", func(c *Cluster) {
		removed := c.addJoining("b1", true, `datacenter = "dc2"`)
		local := c.addJoining("a1", true, `retry_join_wan = ["10.0.0.1"]`)
		federated := func() bool { return local.countAlive("/v1/agent/members?wan=1") == 2 }
		c.Eventually("the datacenter is joined", federated)
		c.Sleep(time.Minute)
		removed.Kill()
		c.Eventually("the datacenter has failed", func() bool { return !federated() })
		local.putEventually("/v1/agent/force-leave/b1.dc2?wan=1&prune=1", "")
		c.Sleep(2 * time.Minute)
		removed.RemoveRejoinList("remote")
		removed.Start()
		if c.Sleep(2 * time.Minute); federated() {
			t.Error("the removed datacenter was joined again")
		}
	})
}

func TestRetryJoinWANIgnoresReusedAddress(t *testing.T) {
	t.Parallel()
	for _, datacenter := range []string{"dc2", "dc3"} {
		Run(t, 0, 0, "bootstrap_expect = 1", func(c *Cluster) {
			removed := c.addJoining("b1", true, `datacenter = "dc2"`)
			local := c.addJoining("a1", true, `retry_join_wan = ["10.0.0.1", "10.0.0.3"]`)
			federated := func() bool { return local.countAlive("/v1/agent/members?wan=1") == 2 }
			c.Eventually("the datacenter is joined", federated)
			c.Sleep(time.Minute)
			removed.Kill()
			c.Eventually("the datacenter has failed", func() bool { return !federated() })
			local.putEventually("/v1/agent/force-leave/b1.dc2?wan=1&prune=1", "")
			c.Sleep(time.Minute)
			c.addJoining("x1", true, fmt.Sprintf("datacenter = %q", datacenter))
			if c.Sleep(time.Minute); federated() {
				t.Errorf("an unrelated %s was joined", datacenter)
			}
		})
	}
}

func TestRetryJoinTakesNoNewServers(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 2} { // a leader, and a server that has lost its quorum
		Run(t, 0, 0, "", func(c *Cluster) {
			for i := range size {
				c.addJoining(fmt.Sprintf("s%d", i+1), true, fmt.Sprintf("bootstrap_expect = %d", size), 1, 2, 3)
			}
			c.Sleep(time.Minute)
			for _, n := range c.all[1:] {
				n.Kill()
			}
			fresh := c.addJoining("new", true, "bootstrap_expect = 3")
			if c.Sleep(time.Minute); fresh.countAlive("/v1/agent/members") != 1 {
				t.Errorf("a cluster of %d joined the new server", size)
			}
		})
	}
}

func TestRetryJoinIgnoresServerThatLeft(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		server := c.addJoining("s1", true, "bootstrap_expect = 1")
		removed := c.addJoining("s2", true, "", 1)
		client := c.addJoining("c1", false, "", 1, 2)
		c.Sleep(30 * time.Second)
		removed.Quit()
		c.Sleep(time.Minute)
		removed.RetryJoin = []string{}
		removed.Start()
		c.Net.Cut(client.Addr, server.Addr)
		c.Sleep(time.Minute)
		c.Heal()
		client.putEventually("/v1/kv/a", "1")
		if removed.countAlive("/v1/agent/members") != 1 {
			t.Error("the client brought back the server that left")
		}
	})
}

func TestRetryJoinDeliversMissedEvents(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		server := c.addJoining("s1", true, "bootstrap_expect = 1")
		client := c.addJoining("c1", false, "", 1)
		c.addJoining("c2", false, "", 1)
		c.Sleep(10 * time.Second)
		c.Cut(client)
		server.putEventually("/v1/event/fire/deploy", "")
		c.Sleep(85 * time.Second) // ends between two of serf's own reconnects, which also deliver events
		c.Heal()
		c.Eventually("the event arrives", func() bool { return strings.Contains(client.Get("/v1/event/list"), "deploy") })
	})
}
