package testcluster

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// awaitLogged waits until an agent has logged a line that matches a pattern at the info level.
func (c *Cluster) awaitLogged(pattern string) {
	c.Helper()
	line := regexp.MustCompile(`\[INFO\].*` + pattern)
	c.Eventually("an agent logs "+pattern, func() bool {
		return slices.ContainsFunc(c.all, func(n *Node) bool { return line.MatchString(n.log.String()) })
	})
}

const sessionEnded = "invalidated a session that held locks"

func TestLeaderLogsWhyLocksWereLost(t *testing.T) {
	t.Parallel()
	Run(t, 3, 1, `log_level = "info"`, func(c *Cluster) {
		leader := c.Leader()
		var ids []string
		hold := func(via *Node, body string, locks int) string {
			id := via.session(body)
			for i := range locks {
				if !via.acquire(fmt.Sprintf("private/%s/%d", id, i), id) {
					c.Fatal("the lock was refused")
				}
			}
			ids = append(ids, id)
			return id
		}
		const ext = `{"Node": "ext", "Address": "192.0.2.99", "Checks": [{"Name": "a", "Status": "passing"}, {"Name": "b", "Status": "passing"}]}`
		leader.putOK("/v1/catalog/register", ext)
		leader.putOK("/v1/session/destroy/"+hold(leader, "", 1), "")
		hold(leader, `{"Node": "ext", "NodeChecks": ["a"]}`, 0)
		hold(leader, `{"Node": "ext", "NodeChecks": ["a"], "Behavior": "delete"}`, 2)
		hold(leader, `{"Node": "ext", "NodeChecks": ["b"]}`, 1)
		hold(leader, `{"Node": "ext", "NodeChecks": []}`, 3)
		hold(leader, `{"TTL": "10s"}`, 1)
		hold(leader, `{"TTL": "10s"}`, 0)
		hold(c.Node("c1"), "", 1)
		leader.putOK("/v1/catalog/deregister", `{"Node": "ext", "CheckID": "a"}`)
		leader.putOK("/v1/catalog/deregister", `{"Node": "ext"}`)
		c.Node("c1").Crash()
		want := []string{
			`node=ext reason="check a was deregistered" locks=2 behavior=delete`,
			`node=ext reason="its node was deregistered or renamed" locks=1 behavior=release`,
			`node=ext reason="its node was deregistered or renamed" locks=3`,
			`node=` + leader.Name + ` reason="it was not renewed within its TTL of 10s" locks=1`,
			`node=c1 reason="check serfHealth became critical" locks=1`,
		}
		for _, attrs := range want {
			c.awaitLogged(sessionEnded + ": " + attrs)
		}
		for _, n := range c.Running() { // the next leader replays the log
			n.Kill()
			n.Start()
		}
		c.Leader()
		c.Sleep(5 * time.Second)
		log := ""
		for _, n := range c.all {
			log += n.log.String()
		}
		if got := strings.Count(log, sessionEnded); got != len(want) {
			t.Errorf("%d lines about sessions, want %d", got, len(want))
		}
		if slices.ContainsFunc(append(ids, "private/"), func(secret string) bool { return strings.Contains(log, secret) }) {
			t.Error("the log has a key or a session ID")
		}
	})
}

func TestReapedMemberIsLoggedWithItsReason(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, `log_level = "info" reconnect_timeout = "1m"`, func(c *Cluster) {
		c.Node("c1").Crash()
		c.Sleep(2 * time.Minute)
		c.awaitLogged(`EventMemberReap: c1: pool=lan reason=".*reconnect_timeout`)
		c.awaitLogged(`member left, .*node=c1 reason="gossip does not list it: .*reconnect_timeout`)
	})
}
