//go:build meshtraffic && linux

package meshtraffic

import (
	"os"
	"testing"
)

func releasedBinary(t *testing.T) string {
	path := os.Getenv("LICTOR_LATEST")
	if path == "" {
		t.Fatal("set LICTOR_LATEST to the binary of the last release")
	}
	return path
}

func TestOldProxyCallsNewProxy(t *testing.T) {
	forEachProtocol(t, func(t *testing.T, protocol string) {
		m := startMesh(t, options{protocol: protocol, outbound: releasedBinary(t)})
		m.permit("web", denyAdmin)
		m.startAPI("api", startBackend(t, protocol).port)
		web := m.startWeb()
		checkRequests(t, web.upstream)
		checkDenial(t, web.upstream)
	})
}

// The old proxy relays bytes, so the new one talks to the application, which may speak only HTTP/1.1 whatever its protocol says.
func TestNewProxyCallsOldProxy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ declared, spoken string }{{"http", "http"}, {"http2", "http2"}, {"http2", "http"}} {
		t.Run(c.declared+"-speaks-"+c.spoken, func(t *testing.T) {
			t.Parallel()
			m := startMesh(t, options{protocol: c.declared, defaultPolicy: "allow", inbound: releasedBinary(t)})
			m.startAPI("api", startBackend(t, c.spoken).port)
			checkRequests(t, m.startWeb().upstream)
		})
	}
}

func TestNewProxiesOnOldAgent(t *testing.T) {
	t.Parallel()
	runCanary(t, options{protocol: "http", agent: releasedBinary(t)}, 10, 100)
}

// forEachPair runs a test with new proxies, and with an old proxy on either side. Only a new inbound proxy enforces L7 intentions.
func forEachPair(t *testing.T, protocol string, test func(t *testing.T, m *mesh)) {
	t.Parallel()
	for name, o := range map[string]options{
		"new":          {protocol: protocol},
		"old-outbound": {protocol: protocol, outbound: releasedBinary(t)},
		"old-inbound":  {protocol: protocol, inbound: releasedBinary(t), defaultPolicy: "allow"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startMesh(t, o))
		})
	}
}
