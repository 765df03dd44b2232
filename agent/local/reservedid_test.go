package local

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
)

func TestRegisteringAReservedIDWarns(t *testing.T) {
	for _, tt := range []struct {
		server         bool
		service, check string
		want           int
	}{{true, "consul", "a", 1}, {false, "consul", "a", 0}, {true, "consul-ui", "a", 0}} {
		var log strings.Builder
		running(t, func(c *Config) { c.Server, c.Log = tt.server, slog.New(slog.NewTextHandler(&log, nil)) }, func(b *fixture) {
			check := ttl(time.Hour)
			check.ID = tt.check
			b.register(&catalog.ServiceDefinition{Name: tt.service, Checks: []*catalog.CheckDefinition{check}})
		})
		if got := strings.Count(log.String(), "replace each other"); got != tt.want {
			t.Errorf("%+v: logged %q", tt, &log)
		}
	}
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
