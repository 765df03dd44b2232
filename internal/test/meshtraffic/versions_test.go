//go:build meshtraffic && linux

package meshtraffic

import "testing"

const (
	release030 = root + "/bin/lictor-835bec73" // the old proxy, which relays bytes without parsing HTTP
	release040 = root + "/bin/lictor-86ab8eb5"
)

func TestProxiesWorkWithLastRelease(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]options{
		"outbound": {protocol: "http", outbound: release040},
		"inbound":  {protocol: "http", inbound: release040},
		"agent":    {protocol: "http", agent: release040},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkIntentions(t, o)
		})
	}
}

func TestOldProxyCallsNewProxy(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		checkIntentions(t, options{protocol: protocol, outbound: release030})
	})
}

// checkIntentions starts a mesh, and checks that it forwards allowed requests and refuses denied ones.
func checkIntentions(t *testing.T, o options) {
	m := startMesh(t, o)
	m.permit("web", denyAdmin)
	m.startAPI("api", startBackend(t, o.protocol).port)
	web := m.startWeb()
	checkRequests(t, web.upstream)
	checkDenial(t, web.upstream)
}

// The old proxy relays bytes, so the new one talks to the application, which may speak only HTTP/1.1 whatever its protocol says.
func TestNewProxyCallsOldProxy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ declared, spoken string }{{"http", "http"}, {"http2", "http2"}, {"http2", "http"}} {
		t.Run(c.declared+"-speaks-"+c.spoken, func(t *testing.T) {
			t.Parallel()
			m := startMesh(t, options{protocol: c.declared, defaultPolicy: "allow", inbound: release030})
			m.startAPI("api", startBackend(t, c.spoken).port)
			checkRequests(t, m.startWeb().upstream)
		})
	}
}

func TestNewProxiesOnOldAgent(t *testing.T) {
	t.Parallel()
	runCanary(t, options{protocol: "http", agent: release030}, 10, 100)
}

// forEachPair runs a test with new proxies, and with an old proxy on either side. Only a new inbound proxy enforces L7 intentions.
func forEachPair(t *testing.T, protocol string, test func(t *testing.T, m *mesh)) {
	t.Parallel()
	for name, o := range map[string]options{
		"new":          {protocol: protocol},
		"old-outbound": {protocol: protocol, outbound: release030},
		"old-inbound":  {protocol: protocol, inbound: release030, defaultPolicy: "allow"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startMesh(t, o))
		})
	}
}
