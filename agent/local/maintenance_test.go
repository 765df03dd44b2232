package local

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
)

// acceptOnly makes the catalog reject every change of a check by other tokens.
func (b *fixture) acceptOnly(checkID string, tokens ...string) {
	b.mem.failWith(func(token string, r *catalog.Register, d *catalog.Deregister) error {
		registers := r != nil && slices.ContainsFunc(r.Checks, func(c *catalog.Check) bool { return c.CheckID == checkID })
		deregisters := d != nil && d.CheckID == checkID
		if (registers || deregisters) && !slices.Contains(tokens, token) {
			return acl.ErrNotFound
		}
		return nil
	})
}

// loseInCatalog removes a service or check from the catalog, as a graceful leave or a snapshot restore does, and waits for a sync.
func (b *fixture) loseInCatalog(ids ...string) {
	b.mem.mu.Lock()
	for _, id := range ids {
		delete(b.mem.services, id)
		delete(b.mem.checks, id)
	}
	b.mem.mu.Unlock()
	b.ServersChanged()
	time.Sleep(5 * time.Second)
	synctest.Wait()
}

func (b *fixture) catalogHasService(id string) bool {
	synctest.Wait()
	b.mem.mu.Lock()
	defer b.mem.mu.Unlock()
	return b.mem.services[id] != nil
}

func (b *fixture) drain(serviceID string, on bool, token string) {
	b.t.Helper()
	b.must(b.changeMaintenance(b.t.Context(), &catalog.SetMaintenance{ServiceID: serviceID, Enable: on}, token))
	synctest.Wait()
}

func withAgentTokens(c *Config) {
	c.Tokens = func() Tokens { return Tokens{Agent: "agent", Default: "default"} }
}

func TestDrainOutlastsItsToken(t *testing.T) {
	for _, c := range []struct{ serviceID, valid string }{{"", "agent"}, {"", "default"}, {"web", "service"}, {"web", "agent"}} {
		running(t, withAgentTokens, func(b *fixture) {
			id := catalog.MaintenanceCheck(c.serviceID, "").CheckID
			b.register(&catalog.ServiceDefinition{Name: "web", Token: "service"})
			b.drain(c.serviceID, true, "operator")
			b.acceptOnly(id, c.valid)
			b.loseInCatalog(id)
			b.wantInCatalog(catalog.Critical, id)
			b.wantSyncFailures(0, "")
		})
	}
}

func TestDrainEndsWithAnotherToken(t *testing.T) {
	for _, serviceID := range []string{"", "web"} {
		running(t, withAgentTokens, func(b *fixture) {
			id := catalog.MaintenanceCheck(serviceID, "").CheckID
			b.register(&catalog.ServiceDefinition{Name: "web", Token: "service"})
			b.drain(serviceID, true, "first")
			b.acceptOnly(id, "second")
			b.drain(serviceID, false, "second")
			if b.mem.check(id) != nil {
				b.t.Errorf("%s is still in the catalog", id)
			}
		})
	}
}

func TestInstancesWaitForTheNodeDrain(t *testing.T) {
	for _, stayDrained := range []bool{true, false} {
		running(t, withAgentTokens, func(b *fixture) {
			b.register(&catalog.ServiceDefinition{Name: "web", Token: "service", Check: httpCheck()})
			b.drain("", true, "first")
			b.acceptOnly(catalog.NodeMaintenanceID, "second")
			b.loseInCatalog(catalog.NodeMaintenanceID, "web", "service:web")
			if b.catalogHasService("web") {
				b.t.Error("the instance is in the catalog without the node's drain")
			}
			b.drain("", stayDrained, "second")
			b.wantInCatalog(catalog.Critical, "service:web")
			if drained := b.mem.check(catalog.NodeMaintenanceID) != nil; drained != stayDrained || !b.catalogHasService("web") {
				b.t.Errorf("drained=%v, want %v and the instance", drained, stayDrained)
			}
			b.wantSyncFailures(0, "")
		})
	}
}
