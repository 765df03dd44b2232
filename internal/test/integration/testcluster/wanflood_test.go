package testcluster

import (
	"slices"
	"testing"
	"time"
)

// The WAN pool refuses the name of a server until it has noticed the failure of its predecessor, which takes longer than in the LAN pool.
func TestReplacedServerJoinsTheWANPool(t *testing.T) {
	t.Parallel()
	Federate(t, 2, 3, 0, "", func(f *Federation) {
		c := f.DC(1) // its servers have no retry_join_wan
		leader, old := c.Leader(), c.Follower()
		old.Kill()
		c.WaitStable()
		leader.manage("PUT", "/v1/agent/force-leave/"+old.Name+"?prune", "")
		successor := c.Add(old.Name, true, `data_dir = "`+old.Cfg.DataDir()+`-new"`)
		c.Sleep(3 * time.Minute)
		if got := successor.Datacenters(); !slices.Contains(got, "dc2") {
			t.Fatalf("the new server knows the datacenters %v", got)
		}
	})
}

func TestServerJoinsTheWANPoolOnceItsPortIsOpen(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		added := c.newNode("s2", true)
		c.Net.BlockIncoming(added.Addr, 8302)
		c.Net.BlockOutgoing(added.Addr, 8302)
		added.Start()
		c.WaitStable()
		c.Sleep(30 * time.Second)
		c.Heal()
		c.Eventually("both servers are in the WAN pool", func() bool { return added.countAlive("/v1/agent/members?wan=1") == 2 })
	})
}
