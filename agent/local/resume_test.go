package local

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/health"
	"lictor/internal/mesh/serviceconfig"
)

// A machine runs successive agents with the real scheduler, on one data directory and catalog.
type machine struct {
	*fixture
	t         *testing.T
	dir       string
	catalog   *fakeCatalog
	booted    time.Time
	clockStep time.Duration
	configure func(*Config)
	down      atomic.Bool // network checks fail
	runs      atomic.Int64
}

func onMachine(t *testing.T, test func(*testing.T, *machine)) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{t: t, dir: t.TempDir(), catalog: newFakeCatalog(), booted: time.Now().Add(-time.Hour), configure: func(*Config) {}}
		defer func() { m.Stop() }()
		test(t, m)
	})
}

func (m *machine) start() {
	booted, step := m.booted, m.clockStep
	m.fixture = open(m.t, func(c *Config) {
		c.DataDir, c.Catalog, c.Runner, c.Health.Dial = m.dir, m.catalog, nil, m.dial
		c.HostTime = func() HostTime { return HostTime{booted.String(), time.Since(booted), time.Now().Add(step)} }
		m.configure(c)
	})
	m.Start()
	synctest.Wait()
}

func (m *machine) dial(context.Context, string, string) (net.Conn, error) {
	m.runs.Add(1)
	if m.down.Load() {
		return nil, errors.New("refused")
	}
	conn, peer := net.Pipe()
	return conn, peer.Close()
}

// kill discards the checkpoint that Stop writes.
func (m *machine) kill() {
	synctest.Wait()
	m.dir = m.t.TempDir()
	m.must(os.CopyFS(m.dir, os.DirFS(m.DataDir)))
	m.Stop()
}

func (m *machine) restartWithoutWrites(stop func()) {
	m.t.Helper()
	synctest.Wait()
	stop()
	before := m.catalog.count()
	m.start()
	time.Sleep(6 * time.Second)
	if n := m.catalog.count() - before; n != 0 {
		m.t.Errorf("the restart caused %d catalog writes", n)
	}
}

func (m *machine) expect(id, status string) {
	m.t.Helper()
	synctest.Wait()
	if local, remote := m.CheckRow(id).Status, m.catalog.check(id).Status; local != status || remote != status {
		m.t.Errorf("%s is %s, and %s in the catalog; want %s", id, local, remote, status)
	}
}

func slowCheck() *catalog.CheckDefinition {
	return &catalog.CheckDefinition{Name: "tcp", TCP: "127.0.0.1:1", Interval: catalog.Duration(time.Minute), SuccessBeforePassing: 3}
}

func meshService(name string, check *catalog.CheckDefinition) *catalog.ServiceDefinition {
	return &catalog.ServiceDefinition{Name: name, Port: 80, Check: check, Connect: &catalog.ConnectDefinition{SidecarService: &catalog.ServiceDefinition{}}}
}

// slowDefaults is a CentralConfig that responds later than the catalog.
type slowDefaults struct{}

func (slowDefaults) Resolve(ctx context.Context, _ string, _ serviceconfig.Request, index uint64) (*serviceconfig.Resolved, uint64, error) {
	if index > 0 {
		<-ctx.Done()
		return nil, 0, ctx.Err()
	}
	time.Sleep(100 * time.Millisecond)
	return &serviceconfig.Resolved{ProxyConfig: map[string]any{"protocol": "http"}}, 1, nil
}

func TestRestartWritesNothingToCatalog(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		defined := Definitions{Services: []*catalog.ServiceDefinition{meshService("file", slowCheck())}}
		m.configure = func(c *Config) { c.Definitions, c.Central = defined, slowDefaults{} }
		m.start()
		defined.Services = []*catalog.ServiceDefinition{meshService("added-first", nil), defined.Services[0]}
		m.must(m.Reload(defined, Settings{}))
		m.register(meshService("api", slowCheck()))
		m.register(meshService("drained", slowCheck()))
		m.register(meshService("ttl", &catalog.CheckDefinition{TTL: catalog.Duration(time.Hour), Status: catalog.Passing}))
		m.must(m.RegisterCheck(t.Context(), slowCheck(), ""))
		m.must(m.SetServiceMaintenance(t.Context(), "drained", true, "", ""))
		m.TrackBuiltinProxy("api-sidecar-proxy")
		time.Sleep(4 * time.Minute)
		m.restartWithoutWrites(m.Stop)
		m.restartWithoutWrites(m.kill)
		m.expect("service:api-sidecar-proxy:2", catalog.Passing)
		m.expect("service:drained-sidecar-proxy:2", catalog.Critical)
	})
}

func TestRestartRetainsOnlyCurrentStatus(t *testing.T) {
	for name, tt := range map[string]struct {
		meanwhile func(*machine, *catalog.CheckDefinition)
		want      string
	}{
		"brief":      {func(*machine, *catalog.CheckDefinition) { time.Sleep(59 * time.Second) }, catalog.Passing},
		"clock step": {func(m *machine, _ *catalog.CheckDefinition) { m.clockStep = time.Hour }, catalog.Passing},
		"long":       {func(m *machine, _ *catalog.CheckDefinition) { time.Sleep(time.Minute); m.clockStep = -time.Minute }, catalog.Critical},
		"reboot":     {func(m *machine, _ *catalog.CheckDefinition) { m.booted = m.booted.Add(-time.Second) }, catalog.Critical},
		"redefined":  {func(_ *machine, d *catalog.CheckDefinition) { d.TCP = "127.0.0.1:2" }, catalog.Critical},
		"crash loop": {func(m *machine, _ *catalog.CheckDefinition) {
			for range 3 {
				m.start()
				m.kill()
				time.Sleep(25 * time.Second)
			}
		}, catalog.Critical},
	} {
		t.Run(name, func(t *testing.T) {
			onMachine(t, func(t *testing.T, m *machine) {
				d := slowCheck()
				m.configure = func(c *Config) { c.Definitions.Checks = []*catalog.CheckDefinition{d} }
				m.start()
				time.Sleep(3 * time.Minute)
				m.Stop()
				tt.meanwhile(m, d)
				m.start()
				m.expect("tcp", tt.want)
				time.Sleep(5 * time.Second)
				m.expect("tcp", catalog.Passing) // one success is enough
			})
		})
	}
}

func TestRestartDoesNotReviveFailedChecks(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		d := slowCheck()
		d.Status = catalog.Passing
		m.configure = func(c *Config) {
			c.Definitions.Checks = []*catalog.CheckDefinition{d, {Name: "ttl", TTL: 1e9, Status: catalog.Passing}}
		}
		m.down.Store(true)
		m.start()
		time.Sleep(time.Minute)
		m.restartWithoutWrites(m.Stop)
		m.Stop()
		time.Sleep(time.Hour)
		m.down.Store(false)
		m.start()
		time.Sleep(2 * time.Minute) // two of three successes
		m.expect("tcp", catalog.Critical)
	})
}

func TestCatalogOverridesStaleCheckpoint(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.start()
		d := slowCheck()
		d.Interval, d.FailuresBeforeWarning, d.FailuresBeforeCritical = 2e9, 1, 3
		m.register(meshService("web", d))
		time.Sleep(20 * time.Second)
		synctest.Wait()
		stale, err := os.ReadFile(m.checkpointer.path())
		m.must(err)
		m.down.Store(true)
		time.Sleep(20 * time.Second)
		m.restartWithoutWrites(func() { m.Stop(); m.must(os.WriteFile(m.checkpointer.path(), stale, 0o600)) })
		m.expect("service:web", catalog.Critical)
	})
}

func TestCorruptCheckpointIsIgnored(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.start()
		m.must(m.RegisterCheck(t.Context(), slowCheck(), ""))
		time.Sleep(3 * time.Minute)
		m.Stop()
		m.must(os.Truncate(filepath.Join(m.dir, checkpointName), 20))
		m.start()
		m.expect("tcp", catalog.Critical)
	})
}

func TestRestartDoesNotLengthenInitialTTL(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.start()
		m.must(m.RegisterCheck(t.Context(), &catalog.CheckDefinition{Name: "ttl", TTL: 30e9, Status: catalog.Passing}, ""))
		time.Sleep(23 * time.Second)
		m.restartWithoutWrites(m.kill)
		m.expect("ttl", catalog.Passing)
		time.Sleep(time.Second)
		m.expect("ttl", catalog.Critical)
	})
}

// remoteNode is an AliasSource for a healthy node, or for no servers if err is set.
type remoteNode struct{ err error }

func (n remoteNode) Aliased(context.Context, health.AliasQuery) (health.AliasState, error) {
	return health.AliasState{Found: true}, n.err
}

func TestRetainedAliasWaitsForServers(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		var node remoteNode
		m.configure = func(c *Config) { c.Health.Alias = node }
		m.start()
		m.must(m.RegisterCheck(t.Context(), &catalog.CheckDefinition{Name: "alias", AliasNode: "other"}, ""))
		m.expect("alias", catalog.Passing)
		node.err = errors.New("no servers")
		m.restartWithoutWrites(m.Stop)
		time.Sleep(15 * time.Second)
		m.expect("alias", catalog.Critical)
	})
}

func TestRestartKeepsExposedPorts(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.configure = func(c *Config) { c.ExposePorts = PortRange{21500, 21510} }
		m.down.Store(true)
		m.start()
		for _, name := range []string{"b", "a"} {
			d := meshService(name, httpCheck())
			d.Connect.SidecarService.Proxy = &catalog.Proxy{}
			d.Connect.SidecarService.Proxy.Expose.Checks = true
			m.register(d)
		}
		m.Stop()
		m.start()
		if a, b := m.CheckRow("service:a").ExposedPort, m.CheckRow("service:b").ExposedPort; a != 21501 || b != 21500 {
			t.Errorf("the ports are %d and %d", a, b)
		}
	})
}

func TestRunsAreSpreadAfterStart(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		const checks = 200
		m.configure = func(c *Config) {
			for i := range checks {
				c.Definitions.Checks = append(c.Definitions.Checks, &catalog.CheckDefinition{Name: fmt.Sprint(i), TCP: "127.0.0.1:1", Interval: 120e9})
			}
		}
		m.start()
		for round, wait := range []time.Duration{3 * time.Second, time.Minute} {
			time.Sleep(wait)
			if n := int(m.runs.Load()) - round*checks; n < checks/10 || n > checks*9/10 {
				t.Errorf("%d of %d checks ran in the first half of round %d", n, checks, round)
			}
		}
	})
}

func TestSameBootWithoutBootID(t *testing.T) {
	before := HostTime{Uptime: time.Minute, Wall: time.Unix(1000, 0)}
	for uptime, want := range map[time.Duration]bool{160 * time.Second: true, 70 * time.Second: false, time.Second: false, 0: false} {
		if got := (HostTime{Uptime: uptime, Wall: time.Unix(1100, 0)}).sameBoot(before); got != want {
			t.Errorf("sameBoot at uptime %s = %t", uptime, got)
		}
	}
}

// The fake runner never reports, like one that the first sync overtakes.
func TestNewAliasHasItsStatusBeforeTheFirstSync(t *testing.T) {
	for _, status := range []string{catalog.Passing, catalog.Warning, catalog.Critical} {
		web := meshService("web", &catalog.CheckDefinition{TTL: catalog.Duration(time.Hour), Status: status})
		web.Connect.SidecarService.Check = ttl(time.Hour)
		define := func(c *Config) { c.Definitions.Services = []*catalog.ServiceDefinition{web} }
		running(t, define, func(b *fixture) {
			if got := b.mem.check("service:web-sidecar-proxy:alias").Status; got != status {
				t.Errorf("the catalog has the alias of a %s service as %s", status, got)
			}
		})
	}
}

// Without output, an alias's first result changes nothing if it confirms the status, so it wakes no alias that mirrors it.
func TestChainOfAliasesPassesAfterTheStart(t *testing.T) {
	const chains = 1000 // so that the first aliases run while the last ones start
	define := func(c *Config) {
		scheduled(c)
		c.Settings.DiscardCheckOutput = true
		c.Definitions.Services = []*catalog.ServiceDefinition{{Name: "db"}}
		for i := range chains {
			inner := &catalog.ServiceDefinition{Name: fmt.Sprint("inner", i), Check: &catalog.CheckDefinition{AliasService: "db"}}
			front := &catalog.ServiceDefinition{Name: fmt.Sprint("front", i), Check: &catalog.CheckDefinition{AliasService: inner.Name}}
			c.Definitions.Services = append(c.Definitions.Services, inner, front)
		}
	}
	running(t, define, func(b *fixture) {
		for i := range chains {
			id := fmt.Sprint("service:front", i)
			if got := b.mem.check(id).Status; got != catalog.Passing {
				t.Fatalf("%s is %s, although its target passes", id, got)
			}
		}
	})
}
