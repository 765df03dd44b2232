package local

import (
	"context"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
)

func TestServerRefusesTheIDOfItsOwnService(t *testing.T) {
	for _, tt := range []struct {
		server  bool
		id      string
		refused bool
	}{{true, "", true}, {true, "Consul", true}, {false, "", false}, {true, "consul-ui", false}} {
		b := open(t, func(c *Config) { c.Server = tt.server })
		err := b.RegisterService(t.Context(), &catalog.ServiceDefinition{Name: "consul", ID: tt.id}, "", false)
		if (err != nil) != tt.refused || (len(b.Services()) == 0) != tt.refused || (err != nil && !strings.Contains(err.Error(), "set another ID")) {
			t.Errorf("%+v: the error is %v, and the services are %v", tt, err, b.Services())
		}
		b.Stop()
	}
}

func TestStoredServiceWithTheServersIDStillLoads(t *testing.T) {
	b := open(t, func(c *Config) { c.Server, c.DataDir = false, t.TempDir() })
	defer b.Stop()
	b.register(&catalog.ServiceDefinition{Name: "consul"})
	after := crash(t, b, func(c *Config) { c.Server = true })
	defer after.Stop()
	after.must(after.DeregisterService(t.Context(), "consul"))
}

// Deregistering such a check would remove the node's own, and with it every session on the node.
func TestAPIRefusesTheIDOfTheNodesCheck(t *testing.T) {
	running(t, func(*Config) {}, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web"})
		byID, byName, ofService := ttl(time.Hour), ttl(time.Hour), ttl(time.Hour)
		byID.ID, byID.Name, byID.ServiceID = "serfHealth", "alive", "web"
		byName.ID, byName.Name = "", "serfHealth"
		ofService.ID = "SerfHealth" // the catalog ignores the case
		ctx := context.Background()
		for name, err := range map[string]error{
			"by ID":        b.RegisterCheck(ctx, byID, ""),
			"by name":      b.RegisterCheck(ctx, byName, ""),
			"in a service": b.RegisterService(ctx, &catalog.ServiceDefinition{Name: "db", Checks: []*catalog.CheckDefinition{ofService}}, "", false),
		} {
			if err == nil || !strings.Contains(err.Error(), "use another ID") {
				b.t.Errorf("%s: the error is %v", name, err)
			}
		}
		if instance, _ := b.Service("db"); instance != nil || b.CheckRow("serfHealth") != nil {
			b.t.Error("a refused registration was added")
		}
	})
}
