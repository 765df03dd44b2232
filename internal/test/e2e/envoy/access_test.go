//go:build e2e && linux

package envoy

import (
	"errors"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// The drain time outlasts the test, so the connections between the sidecars stay open.
func TestIntentionReachesOpenConnections(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{}, d)
		open, direct := connectAll(t, s.web.dial, perRequest()...), s.native("web", s.services)
		s.allow()
		awaitDenied(t, direct, allProtocols()...)
		s.expectNext(open, errDenied)
		s.allow("web")
		awaitAllowed(t, direct, allProtocols()...)
		s.expectNext(open, nil)
	})
}

// A terminating gateway replaces the filter chain when the last rule for paths goes.
func TestDenyReplacesPathRuleOnOpenConnections(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{}, d)
		direct := s.native("other", s.services)
		var replaced []string
		if s.services["api"] == s.services["db"] {
			// The gateway also replaces it for the first rule, possibly after the rule has begun to admit the caller.
			replaced = []string{`^listener_manager\.total_filter_chains_draining$`}
		}
		s.awaitIncrease(s.services["api"].Envoy, func() {
			s.write("service-intentions", "api", object{"Sources": append(allowed(),
				object{"Name": "other", "Permissions": []object{{"Action": "allow", "HTTP": object{"PathPrefix": "/"}}}})})
		}, replaced...)
		awaitAllowed(t, direct, httpRequests())
		open := connectAll(t, direct, httpRequests())
		s.allow()
		awaitDenied(t, direct, httpRequests())
		if open[0].exchange() == nil {
			t.Fatal("the open connection still serves the denied caller")
		}
	})
}

// expectNext checks the result of the next requests.
func (s scene) expectNext(open []*connection, want error) {
	s.t.Helper()
	for _, c := range open {
		for i := range 10 {
			if err := c.exchange(); !errors.Is(err, want) {
				s.t.Fatalf("%s: request %d on an open connection: got error %v, want %v", c.name, i+1, err, want)
			}
		}
	}
}

func TestRevokedCallerIsDisconnected(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{drain: shortDrain, relay: true}, d)
		other := s.native("other", s.services)
		revocations := []struct {
			name   string
			revoke func()
		}{
			{"with an agent", func() { s.allow("web") }},
			{"without an agent", func() { s.withoutAgent(func() { s.allow("web") }) }},
			{"during a restart", func() { s.withoutAgent(func() { s.allow("web"); s.restart(s.Agent) }) }},
		}
		for _, r := range revocations {
			t.Log("revoking", r.name)
			s.allow("web", "other")
			awaitAllowed(t, other, streams()...)
			s.awaitDrained()
			open := connectAll(t, other, streams()...)
			r.revoke()
			awaitEnd(t, open...)
			awaitDenied(t, other, allProtocols()...)
			awaitAllowed(t, s.web.dial, allProtocols()...)
		}
	})
}

// withoutAgent runs a change while no proxy has a stream.
func (m *mesh) withoutAgent(change func()) {
	m.t.Helper()
	m.xds.cut()
	m.awaitSum(connected, 0)
	change()
	m.xds.restore()
	m.awaitSum(connected, 1)
}

// Envoy gets the filter of an allow, but no listener that was sent with it. When it returns, the allow has been undone, so its
// listeners are those that the intentions require. Only the versions of its filters show that it has admitted another caller.
func TestUndoneAllowDisconnects(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{drain: shortDrain, relay: true}, d)
		awaitAllowed(t, s.web.dial, allProtocols()...)
		protocols := streams()
		s.xds.drop(listenerType)
		s.allow("web", "other")
		other := s.native("other", s.services)
		open := connectAll(t, other, protocols...)
		s.withoutAgent(func() { s.allow("web") })
		awaitEnd(t, open...)
		awaitDenied(t, other, protocols...)
	})
}

// An Envoy that never gets its filters must not serve without them.
func TestMissingFilterAdmitsNobody(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{relay: true})
	db := m.startSidecar(instance{service: "db"})
	dial := m.native("web", map[string]*proxy{"db": db})
	awaitAllowed(t, dial, tcpStream())
	m.xds.drop(filterType)
	must(t, db.Restart())
	must(t, db.WaitReady()) // when the wait for the filter has timed out
	if tcpStream().once(dial) == nil {
		t.Error("a listener without its intentions admitted a caller")
	}
	m.withoutAgent(func() {})
	awaitAllowed(t, dial, tcpStream())
}

// The cluster for an unknown datacenter gets no endpoints, so the agent holds back the route that names it.
func TestDenyOvertakesWaitingRoute(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	m.allow("web", "api")
	m.startSidecar(instance{service: "rpc"})
	api := m.startSidecar(instance{service: "api", upstreams: upstreams("rpc"), config: object{"xds_fetch_timeout_ms": 0}})
	direct := m.native("web", map[string]*proxy{"api": api})
	awaitAllowed(t, direct, httpRequests())
	awaitAllowed(t, api.dial, grpcCalls())
	m.awaitIncrease(api.Envoy, func() {
		m.write("service-resolver", "rpc", object{"Redirect": object{"Datacenter": "unreachable"}})
	}, `^cluster_manager\.warming_clusters$`)
	m.write("service-intentions", "api", object{"Sources": allowed()})
	awaitDenied(t, direct, httpRequests())
	if err := grpcCalls().once(api.dial); err != nil {
		t.Errorf("the new route arrived before the deny: %v", err)
	}
	eventually(t, "the new route arrives", proccluster.True(func() bool { return grpcCalls().once(api.dial) != nil }))
}
