//go:build e2e && linux

package envoy

import (
	"path/filepath"
	"testing"

	"lictor/internal/test/kit/envoyproc"
	"lictor/internal/test/kit/proccluster"
)

func TestDenyWithMissingKeyFile(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{drain: shortDrain}, d)
		if !s.filtersAreDiscovered() {
			t.Skip("before 1.40, Envoy rejects the whole listener and keeps its intentions")
		}
		s.writeProvider(object{"Local": object{"Filename": filepath.Join(t.TempDir(), "missing.json")}})
		s.denyInRejectedUpdate(object{"Action": "allow", "HTTP": object{"PathPrefix": "/"}, "JWT": object{"Providers": []object{{"Name": "idp"}}}})
	})
}

func TestDenyWithRejectedExpression(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{drain: shortDrain}, d)
		if !s.filtersAreDiscovered() {
			t.Skip("Envoy accepts the expression before 1.40")
		}
		s.denyInRejectedUpdate(object{"Action": "allow", "HTTP": object{"PathRegex": `/\x{100}`}})
	})
}

// denyInRejectedUpdate denies web in the same write that gives another caller a permission which Envoy rejects.
func (s scene) denyInRejectedUpdate(permission object) {
	t, direct := s.t, s.native("web", s.services)
	s.services["api"].ExpectRejection()
	open := connectAll(t, direct, httpRequests(), webSocket())
	s.write("service-intentions", "api", object{"Sources": append(allowed(), object{"Name": "other", "Permissions": []object{permission}})})
	s.awaitRejections(1)
	eventually(t, "new connections fail", proccluster.True(func() bool { return httpRequests().once(direct) != nil }))
	awaitEnd(t, open...)
	s.awaitRejections(3) // the agent retries
	if httpRequests().once(direct) == nil {
		t.Fatal("the denied caller was admitted again")
	}
	s.allow("web")
	awaitAllowed(t, direct, allProtocols()...)
}

func (m *mesh) awaitRejections(n int64) {
	m.t.Helper()
	eventually(m.t, "Envoy rejects an update", func() error { return atLeast(int64(len(envoyproc.NACKs(m.Log(), ""))), n) })
}
