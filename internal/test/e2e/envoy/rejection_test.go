//go:build e2e && linux

package envoy

import (
	"encoding/base64"
	"errors"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func TestDenyWithMissingKeyFile(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{drain: shortDrain, relay: true}, d)
		s.writeProvider(object{"Local": object{"Filename": filepath.Join(t.TempDir(), "missing.json")}})
		s.denyInRejectedUpdate(object{"Action": "allow", "HTTP": object{"PathPrefix": "/"}, "JWT": object{"Providers": []object{{"Name": "idp"}}}})
	})
}

// After a reconnect the agent cannot know what Envoy has rejected. That must not deny a caller whose permissions Envoy accepts.
func TestChangeWithoutAgentFailsNoRequest(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{relay: true}, d)
		s.writeProvider(object{"Local": object{"JWKS": base64.StdEncoding.EncodeToString([]byte(keySet()))}})
		anyPath := object{"Action": "allow", "HTTP": object{"PathPrefix": "/"}}
		signed := object{"Action": "allow", "HTTP": object{"PathPrefix": "/"}, "JWT": object{"Providers": []object{{"Name": "idp"}}}}
		permitOther := func(permission object) {
			s.write("service-intentions", "api", object{"Sources": append(allowed(),
				object{"Name": "web", "Permissions": []object{anyPath}}, object{"Name": "other", "Permissions": []object{permission}})})
		}
		permitOther(anyPath)
		other := s.native("other", s.services)
		awaitAllowed(t, other, httpRequests())
		l := startRequests(t, s.web.dial)
		for range 3 {
			s.withoutAgent(func() { permitOther(signed) })
			awaitDenied(t, other, httpRequests())
			s.withoutAgent(func() { permitOther(anyPath) })
			awaitAllowed(t, other, httpRequests())
		}
		l.runFor(0)
	})
}

func TestDenyWithRejectedExpression(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{drain: shortDrain, relay: true}, d)
		if s.envoyMinor() < 40 {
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
	deny := func() {
		s.write("service-intentions", "api", object{"Sources": append(allowed(), object{"Name": "other", "Permissions": []object{permission}})})
	}
	deny()
	s.awaitRejections(1)
	eventually(t, "new connections fail", proccluster.True(func() bool { return httpRequests().once(direct) != nil }))
	awaitEnd(t, open...)
	s.awaitRejections(3) // the agent retries
	if httpRequests().once(direct) == nil {
		t.Fatal("the denied caller was admitted again")
	}
	s.allow("web")
	awaitAllowed(t, direct, allProtocols()...)

	s.withoutAgent(deny)
	eventually(t, "new connections fail after a reconnect", proccluster.True(func() bool { return httpRequests().once(direct) != nil }))
}

var nackCounter = regexp.MustCompile(`(?m)^consul_xds_server_nacks (\d+)$`)

// awaitRejections reads the agent's counter, because its log omits repeated rejections.
func (m *mesh) awaitRejections(n int64) {
	m.t.Helper()
	eventually(m.t, "Envoy rejects an update", func() error {
		res, err := m.Do(m.t.Context(), "GET", "/v1/agent/metrics?format=prometheus", "")
		if err != nil {
			return err
		}
		match := nackCounter.FindStringSubmatch(res.Body)
		if match == nil {
			return errors.New("the agent has counted none")
		}
		count, err := strconv.ParseInt(match[1], 10, 64)
		if err != nil {
			return err
		}
		return atLeast(count, n)
	})
}
