//go:build e2e && linux

package routine

import (
	"cmp"
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/scanload"
)

const (
	// workersPerCPU saturates a server, with a backlog that even a loaded machine clears within rpc_client_timeout.
	workersPerCPU = 16
	maxWorkers    = 150 // leaves the other applications some of http_max_conns_per_client
	busyNodes     = 1000
	// minSessionTTL is the default of session_ttl_min.
	minSessionTTL = 10 * time.Second
)

// drainBesideBusyApplication is the short form of TestBusyApplication. The busy application has its own token on a shared agent.
func drainBesideBusyApplication(s *scenario) {
	whileBusy(s, s.clients[0], 3*time.Second, drainAndReturn)
}

// TestBusyApplication checks guarantees 2, 4 and 5 under a load that outlasts every session that is not renewed.
func TestBusyApplication(t *testing.T) {
	steps := []func(*scenario){drainAndReturn, failAndRecover, abandonLock}
	t.Run("own token and agent", func(t *testing.T) {
		s := startScenario(t, withACLs)
		defer s.stop()
		s.add(client)
		whileBusy(s, s.clients[len(s.clients)-1], sessionExpiry, steps...)
		s.expectUndisturbed("the load")
	})
	// The lock holder, the primary and each kind of watcher have the same agent, address and empty token as the busy application.
	t.Run("no ACLs and a shared agent", func(t *testing.T) {
		s := startScenario(t, withoutACLs)
		defer s.stop()
		whileBusy(s, s.clients[0], sessionExpiry, steps...)
		s.expectUndisturbed("the load")
	})
}

// whileBusy runs steps while workers scan the catalog through an agent. Every scan must succeed, and there must be no election.
func whileBusy(s *scenario, a *agent, atLeast time.Duration, steps ...func(*scenario)) {
	catalog, err := scanload.Register(s.servers[0].API, busyNodes)
	proccluster.Must(s.t, err)
	sameTerm := unchanged(s, "the Raft term", s.raftTerm)
	api := s.newAPI(a, s.newToken("busy", readCatalog))
	stop := catalog.Start(api, min(workersPerCPU*runtime.GOMAXPROCS(0), maxWorkers))
	defer stop()
	awaitBacklog(s, api)
	end := time.Now().Add(atLeast)
	for _, step := range steps {
		step(s)
	}
	time.Sleep(time.Until(end))
	scans := stop()
	s.t.Logf("the busy application made %d scans in %s, and %d failed", scans.Succeeded, scans.Elapsed.Round(time.Second), scans.Failed)
	proccluster.Must(s.t, cmp.Or(scans.FirstError, sameTerm()))
}

func (c *cluster) raftTerm() (string, error) {
	var self struct {
		Stats struct{ Raft struct{ Term string } }
	}
	err := c.servers[0].Call("GET", "/v1/agent/self", nil, &self)
	return self.Stats.Raft.Term, cmp.Or(err, expect(self.Stats.Raft.Term != "", "the server reports no Raft term"))
}

// awaitBacklog waits until lictor top shows queued work of a client. That also proves that the load exceeds a server's capacity.
func awaitBacklog(s *scenario, api *proccluster.API) {
	token := struct{ AccessorID string }{"(anonymous)"}
	if s.acls {
		proccluster.Must(s.t, api.Call("GET", "/v1/acl/token/self", nil, &token))
	}
	proccluster.Eventually(s.t, "lictor top shows the busy application's backlog", func() error {
		output := s.run(s.clients[0].CLI("top", "-format=json"))
		if api.Token != "" && strings.Contains(output, api.Token) {
			s.t.Fatalf("lictor top shows a secret: %s", output)
		}
		type backlog struct{ Token, Kind string }
		var report struct{ Queued []backlog }
		err := json.Unmarshal([]byte(output), &report)
		return cmp.Or(err, expect(slices.Contains(report.Queued, backlog{token.AccessorID, "request"}), "it shows %+v", report.Queued))
	})
}

// drainAndReturn requires that DNS and every watcher follow an instance into maintenance mode and back.
func drainAndReturn(s *scenario) {
	i := s.api.instances[0]
	s.api.passing.change(s.t, i.port, false, func() { s.run(i.agent.CLI("maint", "-enable", "-service="+i.id)) })
	s.api.passing.change(s.t, i.port, true, func() { s.run(i.agent.CLI("maint", "-disable", "-service="+i.id)) })
}

// failAndRecover requires the same for a failing HTTP check.
func failAndRecover(s *scenario) {
	i := s.api.instances[0]
	s.api.passing.change(s.t, i.port, false, func() { i.unhealthy.Store(true) })
	s.api.passing.change(s.t, i.port, true, func() { i.unhealthy.Store(false) })
}

// abandonLock requires that a lock excludes a contender, and passes to it in time if the holder does not renew its session.
func abandonLock(s *scenario) {
	a := s.clients[0]
	var holder, contender struct{ ID string }
	proccluster.Must(s.t, a.Call("PUT", "/v1/session/create", "{}", &contender))
	proccluster.Must(s.t, a.Call("PUT", "/v1/session/create", fmt.Sprintf(`{"TTL": %q, "LockDelay": "1ms"}`, minSessionTTL), &holder))
	acquire := func(session string) (held bool) {
		proccluster.Must(s.t, a.Call("PUT", "/v1/kv/abandoned?acquire="+session, nil, &held))
		return held
	}
	proccluster.Must(s.t, expect(acquire(holder.ID) && !acquire(contender.ID), "only the first session must get the lock"))
	proccluster.Must(s.t, proccluster.Poll(2*minSessionTTL+changeBound, func() error {
		return expect(acquire(contender.ID), "a session without renewals still holds its lock")
	}))
}
