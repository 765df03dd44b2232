package local

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func expectLogged(t *testing.T, log string, want ...string) {
	t.Helper()
	for _, text := range want {
		if !strings.Contains(log, text) {
			t.Errorf("the log lacks %s:\n%s", text, log)
		}
	}
	if got := strings.Count(log, "reason="); got != len(want) {
		t.Errorf("the log has %d reasons, want %d:\n%s", got, len(want), log)
	}
}

func TestAntiEntropyLogsWhyItDeregisters(t *testing.T) {
	var log strings.Builder
	running(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) }, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web"})
		synctest.Wait()
		b.mem.mu.Lock()
		b.mem.services["stray"] = &catalog.Instance{ID: "stray", Service: "stray"}
		b.mem.checks["disk"] = &catalog.Check{CheckID: "disk"}
		b.mem.mu.Unlock()
		time.Sleep(2 * time.Minute)
	})
	expectLogged(t, log.String(), `registrations=[stray] reason="anti-entropy: `, `registrations=[disk] reason="anti-entropy: `)
}

func TestStartLogsWhyItDiscardsRegistrations(t *testing.T) {
	b := open(t, func(c *Config) { c.DataDir = t.TempDir() })
	defer b.Stop()
	b.register(&catalog.ServiceDefinition{Name: "kept", Check: ttl(time.Hour), Connect: &catalog.ConnectDefinition{SidecarService: &catalog.ServiceDefinition{}}})
	b.register(&catalog.ServiceDefinition{Name: "web"})
	b.register(&catalog.ServiceDefinition{Name: "lost", Check: ttl(time.Hour)})
	b.must(os.Remove(b.persister.disk.servicePath("lost")))
	var log strings.Builder
	crash(t, b, func(c *Config) {
		c.Log = slog.New(slog.NewTextHandler(&log, nil))
		c.Definitions.Services = []*catalog.ServiceDefinition{{Name: "web"}}
	}).Stop()
	expectLogged(t, log.String(), `service=web reason="the configuration defines`, `check=service:lost reason="its service lost is no longer registered"`)
}
