//go:build e2e && linux

package envoy

import (
	"net"
	"strconv"
	"testing"
)

func TestEnvoyRestartsDuringOutage(t *testing.T) {
	t.Parallel()
	s := startScene(t, options{acls: true}, (*mesh).startServices)
	awaitAllowed(t, s.web.dial, allProtocols()...)
	other := s.native("other", s.services)
	s.server.Kill()
	for _, e := range s.proxies {
		e.Kill()
	}
	for _, e := range s.proxies {
		must(t, e.Start())
	}
	for _, e := range s.proxies {
		must(t, e.WaitReady())
	}
	awaitAllowed(t, s.web.dial, allProtocols()...)
	awaitDenied(t, other, allProtocols()...)
}

// Envoy restarts with a new token, and the old one is deleted while the registration still has it.
func TestReplacedToken(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{acls: true})
	api, web := m.startSidecar(instance{service: "api"}), m.startWeb()
	api.Env = m.as(m.newToken("api").SecretID).CLI().Env
	must(t, api.Restart())
	must(t, api.WaitReady())
	m.awaitHealthy("api", 1)
	direct := m.native("web", map[string]*proxy{"api": api})
	l := startLoad(t, direct, httpRequests(), webSocket())
	must(t, m.Call("DELETE", "/v1/acl/token/"+api.token.AccessorID, nil, nil))
	must(t, m.WaitLog("using the token that Envoy presented"))
	l.runFor(shortDrain)
	l.stop()
	awaitAllowed(t, web.dial, httpRequests())
	m.allow()
	awaitDenied(t, direct, httpRequests())
}

// A frozen agent closes no connection, like one whose host has lost power.
func TestEnvoyNoticesSilentAgent(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	api := m.startSidecar(instance{service: "api"})
	direct := m.native("web", map[string]*proxy{"api": api})
	awaitAllowed(t, direct, httpRequests())
	m.awaitIncrease(api.Envoy, func() { must(t, m.Freeze()) }, `^cluster\.local_agent\.http2\.keepalive_timeout$`)
	must(t, httpRequests().once(direct))
	must(t, m.Thaw())
	must(t, m.WaitReady())
	m.allow()
	awaitDenied(t, direct, httpRequests())
}

// A host was replaced by one with the same address. The old node is still in the catalog, and its name sorts first.
func TestFailedNodeHidesNoInstance(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	api := m.startSidecar(instance{service: "api"})
	m.awaitHealthy("api", 1)
	host, port, err := net.SplitHostPort(api.public)
	must(t, err)
	number, err := strconv.Atoi(port)
	must(t, err)
	m.put("catalog/register", object{"Node": "a-old", "Address": host, "Check": object{"Name": "alive", "Status": "critical"},
		"Service": object{"Kind": "connect-proxy", "Service": "api-sidecar-proxy", "Port": number, "Proxy": object{"DestinationServiceName": "api"}}})
	startLoad(t, m.startWeb().dial, httpRequests()).runFor(10 * pause)
}

// A WebSocket counts as a request for as long as it is open, and Envoy's default limit is 1,024.
func TestRaisedLimitApplies(t *testing.T) {
	t.Parallel()
	m := startMesh(t, options{})
	m.write("service-defaults", "api", object{"Protocol": "http", "MaxInboundConnections": 5000})
	direct := m.native("web", map[string]*proxy{"api": m.startSidecar(instance{service: "api"})})
	awaitAllowed(t, direct, webSocket())
	for i := range 1100 {
		c, err := webSocket().open(direct)
		if err != nil {
			t.Fatalf("after %d WebSockets: %v", i, err)
		}
		t.Cleanup(c.close)
	}
	must(t, httpRequests().once(direct))
}
