package local

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/state"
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

// A leaderlessCatalog holds each read until it gives up on a leader.
type leaderlessCatalog struct {
	Catalog
	MaintenanceRequests
	hold time.Duration
}

func (c leaderlessCatalog) Registered(context.Context, string) (*Remote, error) {
	time.Sleep(c.hold)
	return nil, state.ErrNoLeader
}

func (c leaderlessCatalog) PendingMaintenance(context.Context, string) (catalog.PendingMaintenance, error) {
	time.Sleep(c.hold)
	return catalog.PendingMaintenance{}, state.ErrNoLeader
}

// Registrations wait for the sync until a round has failed.
func TestRoundWaitsForALeaderOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers := leaderlessCatalog{hold: 7 * time.Second}
		b := open(t, func(c *Config) { c.Catalog, c.Maintenance = servers, servers })
		defer b.Stop()
		b.Start()
		time.Sleep(servers.hold + time.Millisecond)
		start := time.Now()
		b.register(&catalog.ServiceDefinition{Name: "web"})
		if took := time.Since(start); took > 0 {
			t.Errorf("the registration waited for %s", took)
		}
	})
}
