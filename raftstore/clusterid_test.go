package raftstore

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestServerKilledBeforeClusterIDRejoins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := overseen(t)
		for _, id := range []string{"b", "c"} {
			p.say(id, c.add(id).address, "alive")
		}
		c.become("ABC")
		c.equal()
		c.kill("c")
		p.say("c", "c:8300", "left")
		c.become("AB")
		if _, err := c.elected().service.EnsureCluster(t.Context(), func() string { return "ours" }); err != nil {
			t.Fatal(err)
		}
		c.start("c")
		p.say("c", "c:8300", "alive")
		c.become("ABC")
		c.equal()

		// This log has the same indexes and terms, but is from another cluster.
		foreign := c.add("d")
		if err := foreign.Bootstrap([]Server{{ID: "d", Address: foreign.address}}); err != nil {
			t.Fatal(err)
		}
		c.stands(foreign)
		p.say("d", foreign.address, "alive")
		time.Sleep(10 * time.Second)
		if _, added := c.at("a").store.Membership().Find("d"); added {
			t.Error("added a server with another cluster's log")
		}
	})
}
