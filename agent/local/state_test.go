package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"lictor/catalog"
	"lictor/health"
	"lictor/internal/acl"
	"lictor/internal/state"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A fakeCatalog is an in-memory Catalog of one node.
type fakeCatalog struct {
	mu       sync.Mutex
	node     *catalog.Node
	services map[string]*catalog.Instance
	checks   map[string]*catalog.Check
	writes   int
	reads    int
	tokens   []string
	fail     func(token string, r *catalog.Register, d *catalog.Deregister) error

	statusErr error // the response to SetCheckStatus
}

func newFakeCatalog() *fakeCatalog {
	return &fakeCatalog{services: map[string]*catalog.Instance{}, checks: map[string]*catalog.Check{}}
}

func (m *fakeCatalog) Register(_ context.Context, token string, r *catalog.Register) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tokens = append(m.tokens, token)
	if m.fail != nil {
		if err := m.fail(token, r, nil); err != nil {
			return err
		}
	}
	m.writes++
	if !r.SkipNodeUpdate {
		m.node = &catalog.Node{ID: r.ID, Node: r.Node, Address: r.Address, TaggedAddresses: r.TaggedAddresses, Meta: r.NodeMeta}
	}
	if m.node == nil {
		return errors.New("no such node")
	}
	if r.Service != nil {
		m.services[r.Service.ID] = r.Service
	}
	for _, c := range r.Checks {
		if c.ServiceID != "" && m.services[c.ServiceID] == nil {
			return errors.New("no such service")
		}
		m.removeCheck(c.CheckID)
		m.checks[c.CheckID] = c
	}
	return nil
}

func (m *fakeCatalog) Deregister(_ context.Context, token string, d *catalog.Deregister) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tokens = append(m.tokens, token)
	if m.fail != nil {
		if err := m.fail(token, nil, d); err != nil {
			return err
		}
	}
	m.writes++
	delete(m.services, d.ServiceID)
	m.removeCheck(d.CheckID)
	if d.ServiceID != "" {
		maps.DeleteFunc(m.checks, func(_ string, c *catalog.Check) bool { return c.ServiceID == d.ServiceID })
	}
	return nil
}

// removeCheck ignores the letter case, as the catalog does. The caller holds mu.
func (m *fakeCatalog) removeCheck(id string) {
	if m.checks[id] != nil { // the only spelling
		delete(m.checks, id)
		return
	}
	maps.DeleteFunc(m.checks, func(other string, _ *catalog.Check) bool { return strings.EqualFold(other, id) })
}

func (m *fakeCatalog) Registered(context.Context, string) (*Remote, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.fail != nil {
		if err := m.fail("", nil, nil); err != nil {
			return nil, err
		}
	}
	m.reads++
	return &Remote{m.node, slices.Collect(maps.Values(m.services)), slices.Collect(maps.Values(m.checks))}, nil
}

func (m *fakeCatalog) failWith(f func(token string, r *catalog.Register, d *catalog.Deregister) error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fail = f
}

func (m *fakeCatalog) count() (writes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.writes
}

func (m *fakeCatalog) copyServices() map[string]*catalog.Instance {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.services)
}

func (m *fakeCatalog) service(id string) *catalog.Instance {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.services[id]
}

func (m *fakeCatalog) check(id string) *catalog.Check {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.checks[id]
}

// A fakeRunner is a Runner whose results the test reports.
type fakeRunner struct {
	mu     sync.Mutex
	checks map[string]health.Check
	added  int // excluding TTL checks
}

func (h *fakeRunner) Allowed(d *catalog.CheckDefinition, remote bool) error {
	return (&health.Config{EnableLocalScriptChecks: true}).Allowed(d, remote)
}

func (h *fakeRunner) Supports(d *catalog.CheckDefinition) error {
	if d.HTTP == "unsupported" {
		return errors.New("not supported on this agent")
	}
	return nil
}

func (h *fakeRunner) Add(c health.Check) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if c.Definition.HTTP == "cannot be run" {
		return errors.New("no such thing")
	}
	if c.Definition.Type() != catalog.TypeTTL {
		h.added++
	}
	h.checks[c.ID] = c
	return nil
}

func (h *fakeRunner) Remove(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.checks, id)
}

func (h *fakeRunner) ResetCountdown(string) {}

func (h *fakeRunner) SetTTL(id, status, output string) error {
	if c, ok := h.find(id); !ok || c.Definition.TTL == 0 {
		return fmt.Errorf("CheckID %q does not have associated TTL", id)
	}
	h.report(id, status, output)
	return nil
}

func (h *fakeRunner) find(id string) (health.Check, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c, ok := h.checks[id]
	return c, ok
}

func (h *fakeRunner) report(id, status, output string) {
	c, _ := h.find(id)
	c.Report(status, output)
}

// scheduled selects the real Scheduler.
func scheduled(c *Config) { c.Runner = nil }

// A fixture is a State with its fakes.
type fixture struct {
	*State
	t      *testing.T
	mem    *fakeCatalog
	runner *fakeRunner
}

func thisNode() *catalog.Node {
	return &catalog.Node{ID: "7f2c5a3e-0000-4000-8000-000000000001", Node: "node1", Address: "10.0.0.1", Datacenter: "dc1",
		TaggedAddresses: map[string]string{"lan": "10.0.0.1"}, Meta: map[string]string{"k": "v"}}
}

func open(t *testing.T, change func(*Config)) *fixture {
	t.Helper()
	b := &fixture{t: t, mem: newFakeCatalog(), runner: &fakeRunner{checks: map[string]health.Check{}}}
	c := Config{
		Node: thisNode(), Server: true, Catalog: b.mem, Runner: b.runner, Log: slog.New(slog.DiscardHandler),
		Settings: Settings{CheckUpdateInterval: 5 * time.Minute},
	}
	if change != nil {
		change(&c)
	}
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	b.State = s
	return b
}

func (b *fixture) register(d *catalog.ServiceDefinition) {
	b.t.Helper()
	if err := b.RegisterService(context.Background(), d, "", false); err != nil {
		b.t.Fatal(err)
	}
}

func (b *fixture) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// running starts a State in a synctest bubble and calls do after the first sync.
func running(t *testing.T, change func(*Config), do func(b *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, change)
		defer b.Stop()
		b.Start()
		synctest.Wait()
		do(b)
	})
}

func ttl(d time.Duration) *catalog.CheckDefinition {
	return &catalog.CheckDefinition{TTL: catalog.Duration(d)}
}

func httpCheck() *catalog.CheckDefinition {
	return &catalog.CheckDefinition{HTTP: "http://127.0.0.1:1/", Interval: catalog.Duration(10 * time.Second)}
}

func TestServiceAndChecksInOneWrite(t *testing.T) {
	running(t, nil, func(b *fixture) {
		before := b.mem.count()
		b.register(&catalog.ServiceDefinition{Name: "web", Port: 80, Checks: []*catalog.CheckDefinition{ttl(time.Hour), httpCheck()}})
		synctest.Wait()
		if got := b.mem.count() - before; got != 1 {
			t.Errorf("made %d writes, want 1", got)
		}
		if b.mem.service("web") == nil || b.mem.check("service:web:1") == nil || b.mem.check("service:web:2") == nil {
			t.Error("the service or its checks are not in the catalog")
		}
		b.must(b.DeregisterService(context.Background(), "web"))
		synctest.Wait()
		if got := b.mem.count() - before; got != 2 || b.mem.service("web") != nil || b.mem.check("service:web:1") != nil {
			t.Errorf("after %d writes the service is not gone", got)
		}
		if len(b.table.services)+len(b.table.checks)+len(b.table.dirty) != 0 {
			t.Error("entries of a deregistered service remain")
		}
	})
}

func TestChangesAreCoalesced(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web", Check: httpCheck()})
		synctest.Wait()
		before := b.mem.count()
		for range 100 {
			b.runner.report("service:web", catalog.Passing, "up")
			b.runner.report("service:web", catalog.Critical, "down")
		}
		synctest.Wait()
		if got := b.mem.count() - before; got > 100 {
			t.Errorf("made %d writes of 200 changes", got)
		}
		if b.mem.check("service:web").Status != catalog.Critical {
			t.Error("the last state is not in the catalog")
		}
	})
}

func TestSameRegistrationAgainWritesNothing(t *testing.T) {
	definition := func() *catalog.ServiceDefinition {
		return &catalog.ServiceDefinition{Name: "web", Port: 80, Tags: []string{"v1"}, Check: ttl(time.Hour)}
	}
	running(t, nil, func(b *fixture) {
		b.register(definition())
		b.must(b.UpdateCheck(context.Background(), "service:web", catalog.Passing, "up"))
		synctest.Wait()
		before := b.mem.count()
		for range 3 {
			b.register(definition())
			synctest.Wait()
		}
		if got := b.mem.count() - before; got != 0 {
			t.Errorf("made %d writes for an unchanged registration", got)
		}
		b.must(b.UpdateCheck(context.Background(), "service:web", catalog.Passing, "still up"))
		b.register(definition())
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		if got := b.mem.check("service:web").Output; got != "still up" {
			t.Errorf("the catalog never gets the output, and has %q", got)
		}
		changed := definition()
		changed.Tags = []string{"v2"}
		b.register(changed)
		synctest.Wait()
		if got := b.mem.service("web").Tags; !slices.Equal(got, changed.Tags) {
			t.Errorf("the catalog has the tags %v", got)
		}
	})
}

// Registering a rejected service again retries the write.
func TestReregistrationRetriesRejectedWrite(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.mem.failWith(func(_ string, r *catalog.Register, _ *catalog.Deregister) error {
			if r != nil && r.Service != nil {
				return &acl.Denial{Resource: acl.Service, Name: "web", Access: acl.Write}
			}
			return nil
		})
		b.register(&catalog.ServiceDefinition{Name: "web"})
		synctest.Wait()
		b.mem.failWith(nil)
		b.register(&catalog.ServiceDefinition{Name: "web"})
		synctest.Wait()
		if b.mem.service("web") == nil {
			t.Error("registering again did not retry the write")
		}
	})
}

func TestOutputOnlyChangeIsDeferred(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web", Check: httpCheck()})
		b.runner.report("service:web", catalog.Passing, "1")
		synctest.Wait()
		before := b.mem.count()
		for i := range 10 {
			b.runner.report("service:web", catalog.Passing, string(rune('a'+i)))
		}
		time.Sleep(2 * time.Minute) // includes a full sync, but is less than half of CheckUpdateInterval
		synctest.Wait()
		if got := b.mem.count() - before; got != 0 {
			t.Errorf("made %d writes for output alone", got)
		}
		if got := b.CheckRow("service:web").Output; got != "j" {
			t.Errorf("the agent shows output %q", got)
		}
		time.Sleep(6 * time.Minute)
		synctest.Wait()
		if got := b.mem.count() - before; got != 1 || b.mem.check("service:web").Output != "j" {
			t.Errorf("made %d writes, output %q", got, b.mem.check("service:web").Output)
		}
		b.runner.report("service:web", catalog.Passing, "k")
		b.runner.report("service:web", catalog.Warning, "l")
		synctest.Wait()
		if got := b.mem.check("service:web"); got.Status != catalog.Warning || got.Output != "l" {
			t.Errorf("a status change was deferred: %+v", got)
		}
	})
}

func TestImmediateAndDiscardedOutput(t *testing.T) {
	running(t, func(c *Config) { c.Settings.CheckUpdateInterval = 0 }, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web", Check: httpCheck()})
		b.runner.report("service:web", catalog.Critical, "x")
		synctest.Wait()
		if got := b.mem.check("service:web").Output; got != "x" {
			t.Errorf("output %q", got)
		}
		b.must(b.Reload(Definitions{}, Settings{DiscardCheckOutput: true}))
		b.runner.report("service:web", catalog.Passing, "y")
		synctest.Wait()
		if got := b.mem.check("service:web"); got.Output != "" || got.Status != catalog.Passing {
			t.Errorf("discarded output is in the catalog: %+v", got)
		}
	})
}

func TestFullSyncRepairs(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web", Check: ttl(time.Hour)})
		synctest.Wait()
		b.mem.mu.Lock()
		delete(b.mem.services, "web")
		delete(b.mem.checks, "service:web")
		b.mem.services["stray"] = &catalog.Instance{ID: "stray", Service: "stray"}
		b.mem.services["consul"] = &catalog.Instance{ID: "consul", Service: "consul"}
		b.mem.checks["serfHealth"] = &catalog.Check{CheckID: "serfHealth"}
		b.mem.checks["stray"] = &catalog.Check{CheckID: "stray"}
		b.mem.node.Address = "10.9.9.9"
		b.mem.mu.Unlock()
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		b.mem.mu.Lock()
		defer b.mem.mu.Unlock()
		services, checks := sortedKeys(b.mem.services), sortedKeys(b.mem.checks)
		if !slices.Equal(services, []string{"consul", "web"}) || !slices.Equal(checks, []string{"serfHealth", "service:web"}) {
			t.Errorf("services %v, checks %v", services, checks)
		}
		if b.mem.node.Address != "10.0.0.1" {
			t.Error("the node was not repaired")
		}
	})
}

func TestClientRemovesServiceConsul(t *testing.T) {
	running(t, func(c *Config) { c.Server = false }, func(b *fixture) {
		b.mem.mu.Lock()
		b.mem.services["consul"] = &catalog.Instance{ID: "consul", Service: "consul"}
		b.mem.mu.Unlock()
		b.ServersChanged()
		synctest.Wait()
		if b.mem.service("consul") != nil {
			t.Error("the service of a server is left on a client")
		}
	})
}

func TestTagOverride(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "a", Tags: []string{"mine"}, EnableTagOverride: true})
		b.register(&catalog.ServiceDefinition{Name: "b", Tags: []string{"mine"}})
		synctest.Wait()
		_, changed := b.Service("a")
		b.mem.mu.Lock()
		for _, id := range []string{"a", "b"} {
			row := *b.mem.services[id]
			row.Tags = []string{"theirs"}
			b.mem.services[id] = &row
		}
		b.mem.mu.Unlock()
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if a, _ := b.Service("a"); !slices.Equal(a.Tags, []string{"theirs"}) {
			t.Errorf("tags %v were not adopted from the catalog", a.Tags)
		}
		select {
		case <-changed:
		default:
			t.Error("the service's watchers were not notified")
		}
		if got := b.mem.service("b").Tags; !slices.Equal(got, []string{"mine"}) {
			t.Errorf("tags %v are not repaired", got)
		}
	})
}

func TestNoLeaderThenLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, nil)
		defer b.Stop()
		b.mem.failWith(func(string, *catalog.Register, *catalog.Deregister) error { return state.ErrNoLeader })
		b.Start()
		b.register(&catalog.ServiceDefinition{Name: "web"})
		synctest.Wait()
		b.mem.failWith(nil)
		b.ServersChanged()
		synctest.Wait()
		if b.mem.service("web") == nil {
			t.Error("the service is not registered as soon as there is a leader")
		}
	})
}

func TestDenialDoesNotSpin(t *testing.T) {
	running(t, nil, func(b *fixture) {
		tries := 0
		b.mem.failWith(func(_ string, r *catalog.Register, _ *catalog.Deregister) error {
			if r != nil && r.Service != nil && r.Service.ID == "secret" {
				tries++
				return &acl.Denial{Resource: acl.Service, Name: "secret", Access: acl.Write}
			}
			return nil
		})
		b.register(&catalog.ServiceDefinition{Name: "secret", Check: ttl(time.Hour)})
		b.register(&catalog.ServiceDefinition{Name: "web"})
		synctest.Wait()
		if tries != 1 || b.mem.service("web") == nil {
			t.Errorf("tried %d times at once; other service %v", tries, b.mem.service("web"))
		}
		time.Sleep(2 * deniedRetryWindow) // see TestPermanentDenialIsRetriedOnlyBriefly
		synctest.Wait()
		b.mem.mu.Lock()
		tries = 0
		b.mem.mu.Unlock()
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		if tries < 5 || tries > 11 {
			t.Errorf("tried %d times in ten minutes", tries)
		}
		b.mem.failWith(nil)
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if b.mem.service("secret") == nil {
			t.Error("the service is not registered once it is allowed")
		}
	})
}

// A check moves to a service whose token cannot modify the old service.
func TestCheckMovesToAnotherService(t *testing.T) {
	running(t, func(c *Config) { c.Tokens = func() Tokens { return Tokens{Agent: "agent"} } }, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "a", Token: "a", Check: &catalog.CheckDefinition{CheckID: "health", TTL: catalog.Duration(time.Hour)}})
		synctest.Wait()
		b.mem.failWith(func(token string, r *catalog.Register, _ *catalog.Deregister) error {
			if r != nil {
				for _, c := range r.Checks {
					if old := b.mem.checks[c.CheckID]; old != nil && old.ServiceID != token {
						return &acl.Denial{Resource: acl.Service, Name: old.ServiceID, Access: acl.Write}
					}
				}
			}
			return nil
		})
		b.register(&catalog.ServiceDefinition{Name: "b", Token: "b", Check: &catalog.CheckDefinition{CheckID: "health", TTL: catalog.Duration(time.Hour)}})
		time.Sleep(5 * time.Minute)
		synctest.Wait()
		if c := b.mem.check("health"); c == nil || c.ServiceID != "b" {
			t.Errorf("the catalog has the check as %+v", c)
		}
	})
}

func TestFailureIsRetriedSoon(t *testing.T) {
	running(t, nil, func(b *fixture) {
		failing := true
		b.mem.failWith(func(_ string, r *catalog.Register, _ *catalog.Deregister) error {
			if failing && r != nil && r.Service != nil && r.Service.ID == "web" {
				return errors.New("broken pipe")
			}
			return nil
		})
		b.register(&catalog.ServiceDefinition{Name: "web"})
		b.register(&catalog.ServiceDefinition{Name: "other"})
		synctest.Wait()
		if b.mem.service("other") == nil {
			t.Error("one failed write blocked another")
		}
		b.mem.mu.Lock()
		failing = false
		b.mem.mu.Unlock()
		time.Sleep(31 * time.Second)
		synctest.Wait()
		if b.mem.service("web") == nil {
			t.Error("not retried within 30 s")
		}
	})
}

// An agent that replaces a node of the same name is rejected until the leader sees it. ServersChanged calls in that time must not
// lengthen the retry delay.
func TestBriefRejectionIsRetriedQuickly(t *testing.T) {
	running(t, nil, func(b *fixture) {
		settled := time.Now().Add(500 * time.Millisecond)
		b.mem.failWith(func(string, *catalog.Register, *catalog.Deregister) error {
			if time.Now().Before(settled) {
				return errors.New("the name is reserved")
			}
			return nil
		})
		b.register(&catalog.ServiceDefinition{Name: "web"})
		for range 3 {
			time.Sleep(100 * time.Millisecond)
			b.ServersChanged()
		}
		time.Sleep(3 * time.Second)
		synctest.Wait()
		if b.mem.service("web") == nil {
			t.Error("not retried within 3 s")
		}
	})
}

func TestTokens(t *testing.T) {
	running(t, func(c *Config) { c.Tokens = func() Tokens { return Tokens{Agent: "agent", Default: "default"} } }, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "plain"})
		synctest.Wait()
		b.must(b.RegisterService(context.Background(), &catalog.ServiceDefinition{Name: "header", Check: ttl(time.Hour)}, "header", false))
		synctest.Wait()
		check := ttl(time.Hour)
		check.Token = "check"
		b.register(&catalog.ServiceDefinition{Name: "own", Token: "own", Check: check})
		synctest.Wait()
		want := []string{"agent", "default", "header", "own", "check"}
		if !slices.Equal(b.mem.tokens, want) {
			t.Errorf("tokens %v, want %v", b.mem.tokens, want)
		}
	})
}

// A service's token may be revoked before its deregistration is synced.
func TestDeregistrationFallsBackToAgentToken(t *testing.T) {
	running(t, func(c *Config) { c.Tokens = func() Tokens { return Tokens{Agent: "agent"} } }, func(b *fixture) {
		alone := ttl(time.Hour)
		alone.Name, alone.Token = "alone", "job"
		b.must(b.RegisterCheck(context.Background(), alone, ""))
		b.register(&catalog.ServiceDefinition{Name: "web", Token: "job", Check: ttl(time.Hour)})
		synctest.Wait()
		b.mem.failWith(func(token string, _ *catalog.Register, _ *catalog.Deregister) error {
			if token == "job" {
				return acl.ErrNotFound
			}
			return nil
		})
		b.must(b.DeregisterCheck(context.Background(), "alone"))
		b.must(b.DeregisterService(context.Background(), "web"))
		synctest.Wait()
		if services, checks := sortedKeys(b.mem.services), sortedKeys(b.mem.checks); len(services)+len(checks) != 0 {
			t.Errorf("the catalog still has the services %v and the checks %v", services, checks)
		}
	})
}

func TestScale(t *testing.T) {
	for members, want := range map[int]int{1: 1, 128: 1, 129: 2, 256: 2, 257: 3, 512: 3, 1024: 4, 2048: 5} {
		if got := scale(members); got != want {
			t.Errorf("scale(%d) = %d, want %d", members, got, want)
		}
	}
}

func TestLeaveStopsSync(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.Leave()
		writes, start := b.mem.count(), time.Now()
		b.register(&catalog.ServiceDefinition{Name: "web"})
		if waited := time.Since(start); waited > 0 {
			t.Errorf("the registration waited %s for a sync", waited)
		}
		b.ServersChanged()
		time.Sleep(time.Hour)
		if n := b.mem.count() - writes; n != 0 || b.Services()["web"] == nil {
			t.Errorf("%d catalog writes, local services %v", n, b.Services())
		}
	})
}
