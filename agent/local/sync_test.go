package local

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func TestSyncWaitsOnlyForAnotherAgentAtTheNodesAddress(t *testing.T) {
	former := netip.MustParseAddr("10.0.0.2")
	for name, sameAgent := range map[string]bool{"cloned machine": false, "host with both addresses": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := open(t, func(c *Config) {
					c.ReachesSelf = func(addr netip.Addr) bool { return sameAgent && addr == former }
				})
				defer b.Stop()
				b.mem.node = thisNode()
				b.mem.node.Address = former.String()
				b.mem.checks[serfHealth] = &catalog.Check{CheckID: serfHealth, Status: catalog.Passing}
				b.register(&catalog.ServiceDefinition{Name: "web"})
				b.Start()
				time.Sleep(time.Minute)
				if synced := b.mem.service("web") != nil; synced != sameAgent {
					t.Errorf("the service is in the catalog: %t, want %t", synced, sameAgent)
				}
			})
		})
	}
}
