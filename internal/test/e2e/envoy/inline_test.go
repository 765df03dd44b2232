//go:build e2e && linux

package envoy

import (
	"encoding/json"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// The proxies keep running, and no request fails.
func TestInlineIntentionsOnAndOff(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{}, d)
		l, other := startRequests(t, s.web.dial), s.native("other", s.services)
		for _, inline := range []bool{true, false} {
			s.Set(object{"connect": object{"enabled": true, "envoy_inline_intentions": inline}})
			s.replaceAgent(proccluster.Binary())
			s.awaitInline(s.services["db"], inline)
			s.awaitInline(s.services["api"], inline)
			s.allow("web", "other")
			awaitAllowed(t, other, allProtocols()...)
			s.allow("web")
			awaitDenied(t, other, allProtocols()...)
			l.runFor(0)
		}
	})
}

// awaitInline waits until the active listeners of a proxy contain all their intentions, or until they discover some.
func (m *mesh) awaitInline(p *proxy, want bool) {
	m.t.Helper()
	eventually(m.t, "the listeners follow envoy_inline_intentions", proccluster.True(func() bool {
		var dump json.RawMessage
		must(m.t, p.Call("GET", "/config_dump?resource=dynamic_listeners&mask=active_state", nil, &dump))
		if strings.Contains(string(dump), "config_discovery") {
			return !want
		}
		return want && strings.Contains(string(dump), "consul-intentions-layer4")
	}))
}
