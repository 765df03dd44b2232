package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

// convergence lists what must become true after the last fault and the last write, in this order.
var convergence = []struct {
	name  string
	check func(s *simulation) error
}{
	{"the cluster is healthy", (*simulation).healthy},
	{"the catalog matches the agents", (*simulation).catalogMatchesAgents},
	{"the singleton watch has handled the last change", (*simulation).singletonIsCurrent},
	{"the servers run their checks", (*simulation).serverChecksFail},
	{"every datacenter signs under the primary's roots", (*simulation).caHasConverged},
	{"replicas are equal", (*simulation).replicasAreEqual},
	{"the health history matches the catalog", (*simulation).healthHistoryMatchesCatalog},
	{"every watcher has the final state", (*simulation).watchersAreCurrent},
}

func (s *simulation) awaitConvergence() {
	s.await("the cluster is healthy", s.healthy)
	s.mustRequest(s.nodes[0], "PUT", "/v1/catalog/register", externalRegistration(primary, "unreachable", "192.0.2.1:81"))
	s.rotateToken(pick(s.rng, s.nodes)) // after the last restart, which would hide a stale token
	for _, n := range s.nodes {         // a change that each agent must still be able to sync
		s.mustRequest(n, "PUT", "/v1/agent/check/fail/web", "")
	}
	s.await("the catalog matches the agents", s.catalogMatchesAgents)
	for _, n := range s.nodes {
		s.mustRequest(n, "PUT", "/v1/agent/check/pass/web", "")
		s.readLocalService(n.process.Load())
	}
	for _, c := range convergence {
		s.await(c.name, func() error { return c.check(s) })
	}
	s.stopWatching()
	s.watching.Wait()
	// A stream stays open for up to six minutes after its last use, and then so does the one that relays it. Waiting for that
	// costs more CPU than the rest of a seed.
	if s.checksIdleLevel() {
		s.awaitWithin(30*time.Minute, idleInvariant, s.isIdle)
	}
}

// healthy requires three voters in each datacenter, and that each agent sees its peers and can read from both datacenters.
func (s *simulation) healthy() error {
	s.restartExited()
	for _, n := range s.nodes {
		for _, dc := range s.datacenters() {
			var raft struct{ Servers []struct{ Voter bool } }
			r := n.request("GET", "/v1/operator/raft/configuration?dc="+dc, "")
			if !r.decode(&raft) || len(raft.Servers) != 3 || slices.Contains(raft.Servers, struct{ Voter bool }{false}) {
				return fmt.Errorf("peers of %s at %s: %d %s", dc, n.Name, r.status, r.body)
			}
		}
		if r := n.request("GET", "/v1/agent/ready", ""); !r.ok() {
			return fmt.Errorf("%s is not ready: %w", n.Name, r.err())
		}
		if err := n.seesAlive("/v1/agent/members", len(n.cluster.Running())); err != nil {
			return err
		}
		if err := n.seesAlive("/v1/agent/members?wan=1", 3*len(s.datacenters())); n.Server && (s.has(federation) || !s.has(enrolled.name)) && err != nil {
			return err
		}
	}
	return nil
}

func (n *node) seesAlive(path string, count int) error {
	type member struct {
		Name   string
		Status int
	}
	const alive = 1
	var members []member
	r := n.request("GET", path, "")
	if !r.decode(&members) || len(members) != count || slices.ContainsFunc(members, func(m member) bool { return m.Status != alive }) {
		return fmt.Errorf("%s at %s: %d %v", path, n.Name, r.status, members)
	}
	return nil
}

func (s *simulation) catalogMatchesAgents() error {
	type services map[string]struct{ Port int }
	type check struct{ CheckID, Status string }
	for _, n := range s.nodes {
		var local services
		var localChecks map[string]check
		var catalog struct{ Services services }
		var checks []check
		if !n.request("GET", "/v1/agent/services", "").decode(&local) || !n.request("GET", "/v1/agent/checks", "").decode(&localChecks) ||
			!n.request("GET", "/v1/catalog/node/"+n.Name, "").decode(&catalog) || !n.request("GET", "/v1/health/node/"+n.Name, "").decode(&checks) {
			return fmt.Errorf("a read at %s fails", n.Name)
		}
		delete(catalog.Services, "consul") // the leader registers this service and serfHealth
		if n.balanced {                    // it also lists the registrations of the cluster
			maps.DeleteFunc(local, func(id string, _ struct{ Port int }) bool { return id != "web" })
			maps.DeleteFunc(localChecks, func(id string, _ check) bool { return id != "web" && id != "steady" })
		}
		localChecks["serfHealth"] = check{"serfHealth", "passing"}
		catalogChecks := map[string]check{}
		for _, c := range checks {
			catalogChecks[c.CheckID] = c
		}
		if !maps.Equal(local, catalog.Services) || !maps.Equal(localChecks, catalogChecks) {
			return fmt.Errorf("%s has %v %v, the catalog has %v %v", n.Name, local, localChecks, catalog.Services, catalogChecks)
		}
	}
	return nil
}

// editCatalog changes two agents' rows behind their backs. Anti-entropy must undo that.
func (s *simulation) editCatalog() {
	for _, edit := range []string{`"Service": {"Service": "stray"}`, `"Check": {"CheckID": "steady", "Name": "steady", "ServiceID": "web", "Status": "warning"}`} {
		n := pick(s.rng, s.nodes)
		s.mustRequest(n, "PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "SkipNodeUpdate": true, %s}`, n.Name, edit))
	}
}

func (s *simulation) replicasAreEqual() error {
	for _, path := range []string{"/v1/kv/?recurse&", "/v1/session/list?", "/v1/catalog/nodes?", "/v1/health/state/any?", "/v1/health/service/api?",
		"/v1/health/service/web?", "/v1/health/service/stable?", "/v1/acl/tokens?", "/v1/acl/policies?", "/v1/health/history?limit=1000&"} {
		for _, dc := range s.datacenters() {
			servers := s.servers(dc)
			want := servers[0].request("GET", path+"consistent", "")
			for _, n := range servers {
				if got := n.request("GET", path+"stale", ""); got.status == 0 || got.status >= 500 || got.body != want.body {
					return fmt.Errorf("%s at %s: %d %.1000s\nconsistent: %d %.1000s", path, n.Name, got.status, got.body, want.status, want.body)
				}
			}
		}
	}
	return nil
}

func (s *simulation) watchersAreCurrent() error {
	for _, w := range s.watchers {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		want, _, ok := s.readSubject(ctx, &watcher{node: s.servers(w.dc)[0], dc: w.dc, mode: "consistent", subject: w.subject}, "")
		cancel()
		if got := w.get(); !ok || got == nil || !maps.Equal(got, want) {
			return fmt.Errorf("%q watcher of %s in %s at %s has %v, want %v", w.mode, w.subject, w.dc, w.node.Name, got, want)
		}
	}
	return nil
}
