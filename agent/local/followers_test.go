package local

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

const beatTTL = 5 * time.Minute

// beating returns a service with a TTL check.
func beating(name, checkID string) *catalog.ServiceDefinition {
	return &catalog.ServiceDefinition{Name: name, Check: &catalog.CheckDefinition{ID: checkID, TTL: catalog.Duration(beatTTL)}}
}

// UpdateCheck sends a heartbeat to one check, and waits for its sync.
func (s *State) UpdateCheck(ctx context.Context, id, status, output string) error {
	defer s.AwaitHeartbeat(ctx, id)
	return s.RecordHeartbeat(id, status, output)
}

// beat sends a passing heartbeat as package registry does.
func (a *liveAgent) beat(id string) {
	a.t.Helper()
	ids := a.Followers(id)
	if a.CheckRow(id) != nil || len(ids) == 0 {
		ids = append(ids, id)
	}
	for _, id := range ids {
		a.must(a.UpdateCheck(a.t.Context(), id, catalog.Passing, ""))
	}
}

// Each row makes web lose the ID "beat", two minutes after its last heartbeat.
func TestDisplacedTTLCheckFollowsHeartbeats(t *testing.T) {
	web, api := beating("web", "beat"), beating("api", "beat")
	fromAPI := func(a *liveAgent) { a.register(web) }
	fromFile := func(a *liveAgent) { a.reload(services(web)) }
	separated := Definitions{Services: []*catalog.ServiceDefinition{beating("web", "beat:web"), api}, Follows: map[string]string{"beat:web": "beat"}}
	for name, tt := range map[string]struct{ first, second func(*liveAgent) }{
		"request":            {fromAPI, func(a *liveAgent) { a.register(api) }},
		"letter case":        {fromAPI, func(a *liveAgent) { a.register(beating("api", "BEAT")) }},
		"reload":             {fromAPI, func(a *liveAgent) { a.reload(services(api)) }},
		"start":              {fromAPI, func(a *liveAgent) { a.restart(func() { a.files = services(api) }) }},
		"files at a reload":  {fromFile, func(a *liveAgent) { a.reload(separated) }},
		"files at a start":   {fromFile, func(a *liveAgent) { a.restart(func() { a.files = separated }) }},
		"request and a file": {fromFile, func(a *liveAgent) { a.register(api) }},
		"request and restart": {fromAPI, func(a *liveAgent) {
			a.register(api)
			a.restart(func() {})
		}},
		"twice": {fromAPI, func(a *liveAgent) {
			a.register(api)
			a.register(beating("db", "beat:web"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withLiveAgent(t, func(a *liveAgent) {
				tt.first(a)
				a.beat("beat")
				time.Sleep(2 * time.Minute)
				tt.second(a)
				a.expect("web", 0, true)
				a.expect("web", beatTTL-2*time.Minute-28*time.Second, false)
				a.beat("beat")
				a.restart(func() {})
				a.expect("web", 0, true)
				a.must(a.DeregisterService(a.t.Context(), "api"))
				time.Sleep(beatTTL)
				a.beat("beat")
				a.expect("web", 0, true)
				a.expect("web", beatTTL, false)
			})
		})
	}
}

func TestInstancesThatShareATTLCheckStayWhileTheyRegisterAgain(t *testing.T) {
	withLiveAgent(t, func(a *liveAgent) {
		a.register(beating("a", "beat"))
		a.register(beating("b", "beat"))
		a.beat("beat")
		for _, name := range []string{"a", "b", "b", "a"} {
			a.register(beating(name, "beat"))
			a.expect("a", 0, true)
			a.expect("b", 0, true)
		}
		if got := sortedKeys(a.Checks()); !slices.Equal(got, []string{"beat", "beat:b"}) {
			a.t.Errorf("the agent has the checks %v", got)
		}
		a.must(a.DeregisterService(a.t.Context(), "b"))
		if len(a.table.followers) != 0 || len(a.table.spellings) != 1 {
			a.t.Errorf("the indexes still have %v and %v", a.table.followers, a.table.spellings)
		}
	})
}

func TestTTLChecksOfOneServiceThatDifferInCase(t *testing.T) {
	withLiveAgent(t, func(a *liveAgent) {
		a.register(&catalog.ServiceDefinition{Name: "web", Checks: []*catalog.CheckDefinition{beating("", "beat").Check, beating("", "BEAT").Check}})
		a.restart(func() {})
		a.beat("BEAT")
		a.expect("web", 0, false)
		a.beat("beat")
		a.expect("web", 0, true)
	})
}

func TestDisplacedCheckOfAFileKeepsItsStatusAtAReload(t *testing.T) {
	withLiveAgent(t, func(a *liveAgent) {
		files := services(&catalog.ServiceDefinition{Name: "web"})
		files.Checks = []*catalog.CheckDefinition{{Name: "beat", ServiceID: "web", TTL: catalog.Duration(beatTTL)}}
		a.reload(files)
		a.register(beating("api", "beat"))
		a.beat("beat")
		a.reload(files)
		a.expect("web", 0, true)
		a.expect("api", 0, true)
	})
}

// Removing the former spelling also removes the row of the new one.
func TestRespelledCheckOutlivesALateRemoval(t *testing.T) {
	withLiveAgent(t, func(a *liveAgent) {
		a.register(beating("web", "beat"))
		a.mem.failWith(func(_ string, _ *catalog.Register, d *catalog.Deregister) error {
			if d != nil {
				return errNoServiceWrite
			}
			return nil
		})
		a.register(beating("api", "BEAT"))
		a.mem.failWith(nil)
		a.expect("api", 2*time.Second, false)
	})
}

// A program corrects the letter case of a node check's ID: it registers the new spelling, and then removes the former one.
func TestFormerSpellingOfANodeCheckCanBeRemoved(t *testing.T) {
	for name, between := range map[string]func(*liveAgent){
		"at once":         func(*liveAgent) {},
		"after a restart": func(a *liveAgent) { a.restart(func() {}) },
	} {
		for _, ids := range [][2]string{{"Disk", "disk"}, {"disk", "Disk"}} {
			t.Run(name+"/"+ids[0], func(t *testing.T) {
				withLiveAgent(t, func(a *liveAgent) {
					former, current := ids[0], ids[1]
					for _, id := range ids {
						a.must(a.RegisterCheck(a.t.Context(), &catalog.CheckDefinition{Name: id, TTL: catalog.Duration(beatTTL)}, ""))
					}
					between(a)
					a.must(a.DeregisterCheck(a.t.Context(), former))
					if got := sortedKeys(a.Checks()); !slices.Equal(got, []string{current}) {
						a.t.Errorf("the agent has the checks %v", got)
					}
					synctest.Wait()
					remote, err := a.servers.Registered(a.t.Context(), "")
					a.must(err)
					if !slices.ContainsFunc(remote.Checks, func(c *catalog.Check) bool { return c.CheckID == current }) {
						a.t.Errorf("the catalog has lost the check %q with its former spelling", current)
					}
				})
			})
		}
	}
}
