//go:build e2e && linux

package envoy

import (
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func TestBuiltInProxyAsPeer(t *testing.T) {
	type pair struct {
		builtInCaller bool
		destination   destination
	}
	forEach(t, map[string]pair{
		"calls_envoy":               {true, destinations()["sidecar"]},
		"calls_terminating_gateway": {true, destinations()["terminating_gateway"]},
		"called_by_envoy":           {false, func(m *mesh) map[string]*proxy { return m.startServicesLike(instance{builtIn: true}) }},
	}, func(t *testing.T, p pair) {
		m := startMesh(t, options{drain: shortDrain})
		p.destination(m)
		web := m.startSidecar(instance{service: "web", upstreams: upstreams("api", "rpc", "db"), builtIn: p.builtInCaller})
		l := startLoad(t, web.dial, allProtocols()...)
		l.runFor(shortDrain)
		l.stop()
		open := connectAll(t, web.dial, streams()...)
		m.allow()
		awaitEnd(t, open...)
		for _, p := range allProtocols() {
			eventually(t, p.name+": a new connection fails", proccluster.True(func() bool { return p.once(web.dial) != nil }))
		}
	})
}
