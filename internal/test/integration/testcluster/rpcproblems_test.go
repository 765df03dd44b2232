package testcluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
)

// awaitRootCause waits for a persistent problem that no other explains.
func (n *Node) awaitRootCause(code problem.Code, text string) {
	n.cluster.Helper()
	n.cluster.Eventually(n.Name+" reports "+string(code), func() bool {
		return slices.ContainsFunc(n.Problems.List(), func(p problem.Problem) bool {
			return p.Code == code && p.Persistent && p.CausedBy == "" && strings.Contains(p.Error, text)
		})
	})
}

func (c *Cluster) wantNoProblems() {
	c.Helper()
	for _, n := range c.Running() {
		if list := n.Problems.List(); len(list) > 0 {
			c.Errorf("%s reports %+v", n.Name, list)
		}
	}
}

func TestIdleClientReportsBlockedRPCPort(t *testing.T) {
	Run(t, 1, 1, "", func(c *Cluster) {
		c.Sleep(10 * time.Second)
		c.wantNoProblems()
		client := c.Node("c1")
		c.Net.BlockOutgoing(client.Addr, 8300)
		c.Net.Reset(client.Addr)
		c.Sleep(20 * time.Second)
		client.awaitRootCause(problem.RPCFailed, "firewall")
		c.Heal()
		c.Sleep(10 * time.Second)
		c.wantNoProblems()
	})
}

func TestMissingLeaderIsReported(t *testing.T) {
	Run(t, 3, 1, "", func(c *Cluster) {
		c.Node("s2").Kill()
		c.Node("s3").Kill()
		c.Sleep(2 * time.Minute)
		c.Node("s1").awaitRootCause(problem.NoLeader, "is unreachable")
		c.Node("c1").awaitRootCause(problem.NoLeader, "knows no leader")
		if self := c.Node("s1").Get("/v1/agent/self"); !strings.Contains(self, `"quorum_running":"false"`) || !strings.Contains(self, `"voter_errors":"s`) {
			c.Errorf("got %s", self)
		}
		c.Node("s2").Start()
		c.Node("s3").Start()
		c.WaitStable()
		c.Sleep(30 * time.Second)
		c.wantNoProblems()
	})
}

func TestRollingRestartCausesNoPersistentRPCProblem(t *testing.T) {
	for _, servers := range []int{1, 3} {
		Run(t, servers, 1, "", func(c *Cluster) {
			for _, n := range c.Running() {
				n.Kill()
				c.Sleep(14 * time.Second)
				n.Start()
				c.Sleep(time.Minute)
				for _, other := range c.Running() {
					other.Problems.Gauges(func(k problem.Kind, _ int) {
						if k.Code != problem.JoinFailed {
							c.Errorf("%s had %s when %s restarted", other.Name, k.Code, n.Name)
						}
					})
					if text := other.log.String(); isTrackerLine(text) {
						c.Errorf("%s warned when %s restarted:\n%s", other.Name, n.Name, text)
					}
				}
				c.wantNoProblems()
			}
		})
	}
}

func TestMissingAgentTokenIsReported(t *testing.T) {
	const token = "11111111-2222-3333-4444-555555555555"
	Run(t, 0, 0, `acl { enabled = true default_policy = "deny" tokens { initial_management = "`+token+`" } }`, func(c *Cluster) {
		c.Add("s1", true, "bootstrap_expect = 1")
		client := c.Add("c1", false)
		c.Sleep(2 * time.Minute)
		setToken := func(secret string) {
			if r := client.Request("PUT", "/v1/agent/token/agent?token="+token, `{"Token": "`+secret+`"}`); !r.OK() {
				c.Fatalf("got %+v", r)
			}
			c.Sleep(time.Minute)
		}
		wantNoAlert := func() {
			client.awaitRootCause(problem.CoordinatesDenied, "node:write")
			client.Problems.Gauges(func(k problem.Kind, problems int) {
				if k.NeedsAction && problems > 0 {
					c.Errorf("without a token, %s alerts", k.Code)
				}
			})
		}
		wantNoAlert()
		setToken("99999999-2222-3333-4444-555555555555") // as if deleted
		client.awaitRootCause(problem.SyncFailed, "ACL not found")
		setToken("")
		wantNoAlert()
		setToken(token)
		if list := client.Problems.List(); len(list) > 0 {
			c.Errorf("with a token, got %+v", list)
		}
	})
}

func TestDelayedSyncIsReported(t *testing.T) {
	Run(t, 1, 1, "", func(c *Cluster) {
		client := c.Node("c1")
		delayed := func() bool {
			return slices.ContainsFunc(client.Problems.List(), func(p problem.Problem) bool { return p.Code == problem.SyncDelayed && p.CausedBy != "" })
		}
		c.Net.BlockOutgoing(client.Addr, 8300)
		c.Net.Reset(client.Addr)
		c.Sleep(2 * time.Minute) // until the next full sync
		c.Eventually("the delay is listed with its cause", delayed)
		c.Heal()
		c.Sleep(time.Minute)
		c.wantNoProblems()
	})
}

func TestSeparateClustersAreReportedWhileTheyLast(t *testing.T) {
	Run(t, 0, 0, "", func(c *Cluster) {
		first, second := c.newNode("s1", true, "bootstrap_expect = 1"), c.newNode("s2", true, "bootstrap_expect = 1")
		for _, n := range c.all {
			n.RetryJoin = []string{first.Addr, second.Addr}
			n.Start()
			c.Sleep(10 * time.Second)
		}
		c.Sleep(20 * time.Minute)
		first.awaitRootCause(problem.JoinIncomplete, `server "s2" at `+second.Addr)
		second.awaitRootCause(problem.JoinIncomplete, `server "s1" at `+first.Addr)
		second.Kill()
		c.Sleep(2 * time.Minute)
		c.wantNoProblems()
	})
}
