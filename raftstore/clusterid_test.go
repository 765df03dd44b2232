package raftstore

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestServerKilledBeforeClusterIDRejoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := newAutopilotCluster(t)
		for _, id := range []string{"b", "c"} {
			p.setMember(id, c.add(id).address, "alive")
		}
		c.awaitMembers("ABC")
		c.requireConverged()
		c.kill("c")
		p.setMember("c", "c:8300", "left")
		c.awaitMembers("AB")
		if _, err := c.awaitLeader().service.EnsureCluster(t.Context(), func() string { return "ours" }); err != nil {
			t.Fatal(err)
		}
		c.start("c")
		p.setMember("c", "c:8300", "alive")
		c.awaitMembers("ABC")
		c.requireConverged()

		// This log has the same indexes and terms, but is from another cluster.
		foreign := c.add("d")
		if err := foreign.Bootstrap([]Server{{ID: "d", Address: foreign.address}}); err != nil {
			t.Fatal(err)
		}
		c.awaitLeadership(foreign)
		p.setMember("d", foreign.address, "alive")
		time.Sleep(10 * time.Second)
		if _, added := c.server("a").store.Membership().Find("d"); added {
			t.Error("added a server with another cluster's log")
		}
	})
}
