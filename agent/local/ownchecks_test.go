package local

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/health"
	"lictor/internal/rpc"
)

// A liveAgent runs a State with the real scheduler. Its TCP checks pass unless their address is down.
type liveAgent struct {
	*fixture
	servers *fakeCatalog
	dir     string
	files   Definitions
	scripts bool
	down    sync.Map
}

func withLiveAgent(t *testing.T, test func(*liveAgent)) {
	synctest.Test(t, func(t *testing.T) {
		a := &liveAgent{fixture: &fixture{t: t}, servers: newFakeCatalog(), dir: t.TempDir()}
		a.start()
		defer func() { a.Stop() }()
		test(a)
	})
}

func (a *liveAgent) start() {
	a.fixture = open(a.t, func(c *Config) {
		c.Runner, c.Catalog, c.DataDir, c.Definitions = nil, a.servers, a.dir, a.files
		c.Health = health.Config{Dial: a.dial, EnableScriptChecks: a.scripts}
		c.Tokens = func() Tokens { return Tokens{Agent: "agent"} }
	})
	a.mem = a.servers
	a.Start()
	synctest.Wait()
}

// restart calls meanwhile while the agent is stopped.
func (a *liveAgent) restart(meanwhile func()) {
	a.Stop()
	meanwhile()
	a.start()
}

func (a *liveAgent) dial(_ context.Context, _, address string) (net.Conn, error) {
	if _, down := a.down.Load(address); down {
		return nil, errors.New("connection refused")
	}
	conn, _ := net.Pipe()
	return conn, nil
}

func (a *liveAgent) reload(d Definitions) {
	a.files = d
	a.must(a.Reload(d, Settings{}))
}

func (a *liveAgent) registerCheck(d *catalog.CheckDefinition) {
	a.must(a.RegisterCheck(a.t.Context(), d, ""))
}

func (a *liveAgent) damage(checkID string) {
	a.must(os.WriteFile(a.persister.disk.path("checks", checkID), []byte(`{"Check":{"No`), 0o600))
}

// discoverable reports whether the catalog has an instance, and no critical check of it.
func (a *liveAgent) discoverable(id string) bool {
	synctest.Wait()
	remote, err := a.servers.Registered(a.t.Context(), "")
	a.must(err)
	failed := slices.ContainsFunc(remote.Checks, func(c *catalog.Check) bool { return c.ServiceID == id && c.Status == catalog.Critical })
	return a.servers.service(id) != nil && !failed
}

// expect waits for settle, and then requires an instance to stay in or out of discovery for 30 seconds.
func (a *liveAgent) expect(id string, settle time.Duration, want bool) {
	a.t.Helper()
	time.Sleep(settle)
	for range 30 {
		if a.discoverable(id) != want {
			a.t.Fatalf("%s is in discovery: %t, want %t; the agent has the checks %v", id, !want, want, sortedKeys(a.Checks()))
		}
		time.Sleep(time.Second)
	}
}

// probe returns a check with the ID "up".
func probe(serviceID, address string) *catalog.CheckDefinition {
	return &catalog.CheckDefinition{ID: "up", Name: "up", ServiceID: serviceID, TCP: address, Interval: catalog.Duration(10 * time.Second)}
}

func probed(name, address string) *catalog.ServiceDefinition {
	return &catalog.ServiceDefinition{Name: name, Check: probe("", address)}
}

// TestHealthComesFromOwnChecks tests the guarantee of that name. Each row leaves web with a dead target, web:1, and then does what
// could make it pass. TestEveryConfiguredCheckRuns in package config has the members that only files can have.
func TestHealthComesFromOwnChecks(t *testing.T) {
	web, api := probed("web", "web:1"), probed("api", "api:1")
	respelled := probed("api", "api:1")
	respelled.Check.ID = "UP"
	script := &catalog.ServiceDefinition{Name: "web", Check: &catalog.CheckDefinition{ScriptArgs: []string{"/missing"}, Interval: catalog.Duration(time.Hour)}}
	for name, stage := range map[string]func(*liveAgent){
		"a service takes the ID": func(a *liveAgent) {
			a.register(web)
			a.register(api)
		},
		"a service takes the ID in another case": func(a *liveAgent) {
			a.register(web)
			a.register(respelled)
		},
		"a later check has the ID in another case": func(a *liveAgent) {
			a.register(&catalog.ServiceDefinition{Name: "web", Checks: []*catalog.CheckDefinition{web.Check, respelled.Check}})
			a.expect("web", 15*time.Second, false)
			a.must(a.RegisterService(a.t.Context(), web, "", true))
		},
		"a start takes the ID in another case": func(a *liveAgent) {
			a.register(web)
			a.restart(func() { a.files = services(respelled) })
		},
		"an earlier release stored both spellings": func(a *liveAgent) {
			a.register(web)
			a.register(&catalog.ServiceDefinition{Name: "api"})
			d := respelled.Normalized().Checks[0]
			a.must(a.persister.persistCheck(&check{def: d, row: checkOf(d, "node1", a.Services()["api"], false)}))
			a.restart(func() {})
		},
		"a check takes the ID": func(a *liveAgent) {
			a.register(web)
			a.register(&catalog.ServiceDefinition{Name: "api"})
			a.registerCheck(probe("api", "api:1"))
		},
		"a node check takes the ID": func(a *liveAgent) {
			a.register(web)
			a.registerCheck(probe("", "api:1"))
		},
		"the new ID is taken too": func(a *liveAgent) {
			a.register(web)
			a.registerCheck(&catalog.CheckDefinition{Name: "up:web", ServiceID: "web", TCP: "web:2", Interval: catalog.Duration(time.Second)})
			a.register(api)
		},
		"a request takes the ID from a file": func(a *liveAgent) {
			a.reload(services(web))
			a.register(api)
		},
		"a reload takes the ID": func(a *liveAgent) {
			a.register(web)
			a.reload(services(api))
		},
		"a start takes the ID": func(a *liveAgent) {
			a.register(web)
			a.restart(func() { a.files = services(api) })
		},
		"script checks are turned off": func(a *liveAgent) {
			a.restart(func() { a.scripts = true })
			a.register(script)
			a.restart(func() { a.scripts = false })
		},
		"the file is damaged after a leave": func(a *liveAgent) {
			a.register(web)
			a.Leave()
			a.restart(func() {
				a.damage("up")
				a.servers = newFakeCatalog()
			})
		},
		"the file is damaged and the checkpoint is lost": func(a *liveAgent) {
			a.register(web)
			a.restart(func() {
				a.damage("up")
				a.must(os.Remove(a.checkpointer.path()))
			})
		},
		"the file of maintenance mode is damaged": func(a *liveAgent) {
			a.register(probed("web", "web:2"))
			a.must(a.SetServiceMaintenance(a.t.Context(), "web", true, "", ""))
			a.restart(func() { a.damage(catalog.MaintenanceCheck("web", "").CheckID) })
		},
		"the target moves": func(a *liveAgent) {
			a.register(probed("web", "web:2"))
			a.expect("web", 15*time.Second, true)
			moved := probed("web", "web:1")
			moved.Check.Interval = catalog.Duration(time.Hour)
			a.register(moved)
		},
		"the ID of a passing check moves": func(a *liveAgent) {
			a.register(api)
			a.expect("api", 15*time.Second, true)
			a.register(web)
			a.expect("web", 0, false)
		},
		"the token loses its permission": func(a *liveAgent) {
			a.must(a.RegisterService(a.t.Context(), probed("web", "web:2"), "job", false))
			a.expect("web", 15*time.Second, true)
			a.refuseRegistrations(errNoServiceWrite, errNoServiceWrite)
			a.down.Store("web:2", true)
			time.Sleep(10 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLiveAgent(t, func(a *liveAgent) {
				a.down.Store("web:1", true)
				stage(a)
				a.expect("web", 2*time.Second, false)
				a.restart(func() {})
				a.expect("web", 0, false)

				a.mem.failWith(nil)
				a.reload(Definitions{})
				a.must(a.RegisterService(a.t.Context(), probed("web", "web:3"), "", false))
				a.must(a.SetServiceMaintenance(a.t.Context(), "web", false, "", ""))
				a.expect("web", 15*time.Second, true)
				a.restart(func() {})
				a.expect("web", 15*time.Second, true)
			})
		})
	}
}

func TestHealthyInstanceStaysWhileItsCheckChanges(t *testing.T) {
	withLiveAgent(t, func(a *liveAgent) {
		a.register(probed("web", "web:1"))
		a.expect("web", 15*time.Second, true)
		for _, d := range []*catalog.ServiceDefinition{probed("api", "api:1"), probed("web", "web:1"), probed("web", "web:2"), probed("api", "api:1")} {
			a.register(d)
			a.expect("web", 0, true)
		}
		a.down.Store("web:2", true)
		a.registerCheck(probe("web", "web:3"))
		a.expect("web", 0, true)
		if got := sortedKeys(a.Checks()); !slices.Equal(got, []string{"up", "up:api"}) {
			a.t.Errorf("the agent has the checks %v", got)
		}
	})
}

func TestThresholdAppliesToANewTarget(t *testing.T) {
	withLiveAgent(t, func(a *liveAgent) {
		moveTo := func(address string) {
			d := probed("web", address)
			d.Check.FailuresBeforeCritical = 3
			a.down.Store(address, true)
			a.register(d)
			time.Sleep(3 * time.Second)
			if !a.discoverable("web") {
				a.t.Fatalf("the first failure of %s took the instance out of discovery", address)
			}
		}
		a.register(probed("web", "web:1"))
		a.expect("web", 15*time.Second, true)
		moveTo("web:2")
		a.down.Delete("web:2")
		a.expect("web", 0, true)
		moveTo("web:3")
		a.expect("web", 20*time.Second, false)
	})
}

func TestCheckThatCannotRun(t *testing.T) {
	script := &catalog.CheckDefinition{Name: "script", ServiceID: "web", ScriptArgs: []string{"/missing"}, Interval: catalog.Duration(time.Hour)}
	withLiveAgent(t, func(a *liveAgent) {
		a.restart(func() { a.scripts = true })
		a.register(&catalog.ServiceDefinition{Name: "web", Check: ttl(time.Hour)})
		a.registerCheck(script)
		a.restart(func() {
			a.scripts = false
			a.damage("service:web")
		})
		for id, want := range map[string]string{"script": "Scripts are disabled", "service:web": "damaged"} {
			if c := a.mem.check(id); c == nil || !strings.Contains(c.Output, want) {
				a.t.Errorf("the catalog has %+v, want the output %q", c, want)
			}
		}
		if err := a.UpdateCheck(a.t.Context(), "service:web", catalog.Passing, ""); rpc.CodeOf(err) != rpc.NotFound {
			a.t.Errorf("a heartbeat got %v, which does not make the application register again", err)
		}
		a.restart(func() { a.scripts = true })
		if a.definition("script") == nil {
			a.t.Error("the check does not run after scripts were enabled again")
		}
		a.restart(func() { a.scripts, a.files = false, services(probed("web", "web:1")) })
		a.expect("web", 15*time.Second, true)
	})
}

func TestCopyOfRunningAgentWritesNothing(t *testing.T) {
	withLiveAgent(t, func(a *liveAgent) {
		a.register(probed("web", "web:1"))
		setOriginal := func(status string) {
			node := thisNode()
			alive := &catalog.Check{CheckID: serfHealth, Status: status}
			a.must(a.servers.Register(a.t.Context(), "", &catalog.Register{Node: node.Node, ID: node.ID, Address: "10.0.0.2", Checks: []*catalog.Check{alive}}))
		}
		var before int
		a.restart(func() {
			setOriginal(catalog.Passing)
			before = a.servers.count()
		})
		a.register(probed("api", "api:1"))
		time.Sleep(10 * time.Minute)
		if writes := a.servers.count() - before; writes != 0 {
			a.t.Errorf("the copy made %d writes", writes)
		}
		setOriginal(catalog.Critical)
		a.expect("api", 3*time.Second, true)
	})
}

func TestReplacedInstanceIsLogged(t *testing.T) {
	var log strings.Builder
	b := open(t, func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	defer b.Stop()
	for _, address := range []string{"", "", "10.0.0.9"} {
		b.register(&catalog.ServiceDefinition{Name: "web", Address: address, Port: 80})
	}
	if got := log.String(); strings.Count(got, "replaced an instance") != 1 || !strings.Contains(got, "from=10.0.0.1:80 to=10.0.0.9:80") {
		t.Errorf("logged %q", got)
	}
}
