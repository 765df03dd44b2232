package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestRebuildWaitsForClientsWithTheOldGossipKey(t *testing.T) {
	runEnrolled(t, 1, 3, "", func(c *enrolledCluster) {
		c.awaitWorking()
		lost, early, late, never := c.Node("s1"), c.Node("c1"), c.Node("c2"), c.Node("c3")
		backup := lost.Get("/v1/snapshot")
		lost.Kill()
		c.Sleep(25 * time.Second)
		s := c.newEnrolled("s6", true)
		c.found(s, &c.Founding.Authority, []byte(backup))
		if c.Sleep(time.Second); strings.Contains(s.Get("/v1/catalog/service/consul"), lost.NodeID) {
			c.Error("the consul service lists the lost server")
		}
		c.awaitLogged(`removing a former server from the consul service: node=s1 reason="it is not a Raft peer"`)
		passing := func(n *Node) bool { return strings.Contains(s.Get("/v1/health/node/"+n.Name), `"passing"`) }
		for _, n := range []*Node{early, late} {
			n.Settings = c.defaultToken() + fmt.Sprintf(" enrollment { server_addresses = [%q] }", s.Addr)
			c.check(n.Reload())
			for range 75 {
				if c.Sleep(time.Second); !passing(early) || !passing(late) || !passing(never) {
					c.Fatalf("a client failed within the grace period: %s", s.Get("/v1/health/state/any"))
				}
			}
		}
		late.Kill()
		if c.Sleep(30 * time.Second); passing(late) {
			c.Error("a client that failed after its return is passing")
		}
		if c.Sleep(3 * time.Minute); passing(never) {
			c.Error("the grace period does not end")
		}
		never.Kill()
	})
}
