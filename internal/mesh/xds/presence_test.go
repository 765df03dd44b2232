package xds

import (
	"slices"
	"testing"
	"testing/synctest"

	"lictor/internal/foundation/telemetry"
)

func expectDisconnected(t *testing.T, p *presence, want ...string) {
	t.Helper()
	var got []string
	p.collect(func(_ string, _ float64, labels ...telemetry.Label) { got = append(got, labels[0].Value) })
	if !slices.Equal(got, want) {
		t.Fatalf("got the disconnected proxies %q, want %q", got, want)
	}
}

func TestProxyIsDisconnectedUntilItReturnsOrIsDeregistered(t *testing.T) {
	registered := map[string]uint64{"envoy": 1, "built-in": 2}
	p := &presence{proxies: map[string]attendance{}, serial: func(id string) uint64 { return registered[id] }}
	p.add("envoy", 1)
	p.add("envoy", 1) // a hot restart
	p.add("envoy", -1)
	p.add("of another node", 1)
	p.add("of another node", -1)
	if len(p.proxies) != 1 {
		t.Fatalf("retained %v", p.proxies)
	}
	expectDisconnected(t, p)
	p.add("envoy", -1)
	expectDisconnected(t, p, "envoy")
	p.add("envoy", 1)
	expectDisconnected(t, p)
	p.add("envoy", -1)
	registered["envoy"] = 3 // deregistered and registered again between two scrapes
	expectDisconnected(t, p)
	p.add("envoy", 1)
	p.add("envoy", -1)
	delete(registered, "envoy")
	expectDisconnected(t, p)
}

func TestEndOfAStreamReportsItsProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := connectEnvoy(t, nil)
		e.exchange(false)
		expectDisconnected(t, &e.server.presence)
		close(e.requests)
		synctest.Wait()
		expectDisconnected(t, &e.server.presence, "web-proxy")
	})
}
