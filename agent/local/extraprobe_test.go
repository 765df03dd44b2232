package local

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

// rareCheck has an interval so long that its first regular run does not fall into a test.
func rareCheck(address string) *catalog.CheckDefinition {
	return &catalog.CheckDefinition{TCP: address, Interval: 1 << 62}
}

func (m *machine) expectAfterSecond(id, status string, runs int64) {
	m.t.Helper()
	time.Sleep(time.Second)
	synctest.Wait()
	if got := m.catalog.check(id).Status; got != status || m.runs.Load() != runs {
		m.t.Errorf("%s is %s after %d probes, want %s after %d", id, got, m.runs.Load(), status, runs)
	}
}

func TestReadyInstancePassesWithinSecond(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.start()
		m.register(&catalog.ServiceDefinition{Name: "web", Check: rareCheck("web:1")})
		m.register(&catalog.ServiceDefinition{Name: "web", Check: rareCheck("web:1")}) // a repeat does not cancel the probe
		m.expectAfterSecond("service:web", catalog.Passing, 1)
		d := rareCheck("disk:1")
		d.Name = "disk"
		m.must(m.RegisterCheck(t.Context(), d, ""))
		m.expectAfterSecond("disk", catalog.Passing, 2)
	})
}

func TestOnlyChangedRegistrationIsProbedAgain(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.start()
		m.down.Store(true)
		m.register(&catalog.ServiceDefinition{Name: "web", Check: rareCheck("web:1")})
		writes := m.catalog.count()
		m.expectAfterSecond("service:web", catalog.Critical, 1)
		if output := m.CheckRow("service:web").Output; output != "" || m.catalog.count() != writes {
			t.Errorf("the failed probe left the output %q and made %d writes", output, m.catalog.count()-writes)
		}
		m.down.Store(false)
		m.register(&catalog.ServiceDefinition{Name: "web", Check: rareCheck("web:1")})
		m.expectAfterSecond("service:web", catalog.Critical, 1)
		m.register(&catalog.ServiceDefinition{Name: "web", Check: rareCheck("web:2")})
		m.expectAfterSecond("service:web", catalog.Passing, 2)
	})
}

func (b *fixture) expectExtraProbe(id string, want bool) {
	b.t.Helper()
	if c, ok := b.runner.find(id); !ok || c.ExtraProbe != want {
		b.t.Errorf("check %s: running %t, extra probe %t, want %t", id, ok, c.ExtraProbe, want)
	}
}

func TestNoExtraProbeAfterReloadOrRestart(t *testing.T) {
	dir := t.TempDir()
	running(t, func(c *Config) { c.DataDir = dir }, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web", Check: httpCheck()})
		b.expectExtraProbe("service:web", true)
		b.must(b.Reload(Definitions{Services: []*catalog.ServiceDefinition{{Name: "db", Check: httpCheck()}}}, Settings{}))
		b.expectExtraProbe("service:db", false)
	})
	running(t, func(c *Config) { c.DataDir = dir }, func(b *fixture) { b.expectExtraProbe("service:web", false) })
}

func TestExtraProbeOfSidecarAndExposedCheck(t *testing.T) {
	running(t, func(c *Config) { c.SidecarPorts, c.ExposePorts = PortRange{21000, 21001}, PortRange{100, 102} }, func(b *fixture) {
		sidecar := &catalog.ServiceDefinition{Proxy: &catalog.Proxy{Expose: catalog.Expose{Checks: true}}}
		b.register(&catalog.ServiceDefinition{Name: "web", Port: 80, Check: httpCheck(), Connect: &catalog.ConnectDefinition{SidecarService: sidecar}})
		b.expectExtraProbe("service:web-sidecar-proxy:1", true)
		b.expectExtraProbe("service:web", true)
		if c, _ := b.runner.find("service:web"); c.Definition.HTTP != "http://10.0.0.1:100/" {
			t.Errorf("the exposed check requests %s", c.Definition.HTTP)
		}
		b.runner.report("service:web", catalog.Critical, "down")
		b.must(b.DeregisterService(b.t.Context(), "web-sidecar-proxy"))
		b.expectExtraProbe("service:web", false) // rerouted, but no longer new
	})
}
