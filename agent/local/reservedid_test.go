package local

import (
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
	}{{true, "consul", "a", 1}, {false, "consul", "a", 0}, {true, "consul-ui", "a", 0}, {false, "web", "serfHealth", 1}} {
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
