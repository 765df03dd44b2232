//go:build e2e && linux

package envoy

import (
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

const signingKey = "0123456789abcdef0123456789abcdef"

func keySet() string {
	return fmt.Sprintf(`{"keys": [{"kty": "oct", "alg": "HS256", "k": %q}]}`, base64.RawURLEncoding.EncodeToString([]byte(signingKey)))
}

// signedRequests returns HTTP requests with a token that keySet verifies.
func signedRequests(t *testing.T) protocol { return httpRequestsWith(signedHeader(t)) }

func signedHeader(t *testing.T) http.Header {
	claims := jwt.MapClaims{"iss": "idp", "exp": time.Now().Add(time.Hour).Unix()}
	signed, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(signingKey))
	must(t, err)
	return http.Header{"Authorization": {"Bearer " + signed}}
}

// requireJWT allows the callers to call api with a token of the provider idp.
func (m *mesh) requireJWT(callers ...string) {
	m.t.Helper()
	m.write("service-intentions", "api", object{"JWT": object{"Providers": []object{{"Name": "idp"}}}, "Sources": allowed(callers...)})
}

func (m *mesh) writeProvider(keys object) {
	m.t.Helper()
	m.write("jwt-provider", "idp", object{"Issuer": "idp", "JSONWebKeySet": keys})
}

func TestJWTRequirementReachesOpenConnections(t *testing.T) {
	forEach(t, destinations(), func(t *testing.T, d destination) {
		s := startScene(t, options{drain: shortDrain}, d)
		s.writeProvider(object{"Local": object{"JWKS": base64.StdEncoding.EncodeToString([]byte(keySet()))}})
		direct := s.native("web", s.services)
		unsigned, socket := httpRequests().connect(t, direct), webSocket().connect(t, s.web.dial)
		s.requireJWT("web")
		awaitDenied(t, direct, httpRequests())
		if unsigned.exchange() == nil {
			t.Error("a request without a token passed on an open connection")
		}
		awaitEnd(t, socket)
		awaitAllowed(t, s.web.dial, signedRequests(t))
		awaitDenied(t, s.web.dial, httpRequests())
	})
}

func TestDenyArrivesWhileKeyServerIsSilent(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if silent.Load() {
			<-r.Context().Done()
		}
		io.WriteString(w, keySet())
	}))
	t.Cleanup(keys.Close)
	m := startMesh(t, options{})
	m.writeProvider(object{"Remote": object{"URI": keys.URL}})
	m.requireJWT("web", "other")
	direct := m.native("web", map[string]*proxy{"api": m.startSidecar(instance{service: "api"})})
	awaitAllowed(t, direct, signedRequests(t))
	silent.Store(true)
	m.requireJWT("other")
	awaitDenied(t, direct, signedRequests(t))
}

// Envoy does not implement CaCertificateProviderInstance, and would trust any server.
func TestUntrustedKeyServerSignsNothing(t *testing.T) {
	t.Parallel()
	keys := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, keySet()) }))
	keys.Config.ErrorLog = log.New(io.Discard, "", 0)
	keys.StartTLS()
	t.Cleanup(keys.Close)
	m := startMesh(t, options{})
	m.writeProvider(object{"Remote": object{"URI": keys.URL, "JWKSCluster": object{
		"TLSCertificates": object{"CaCertificateProviderInstance": object{"CertificateName": "ROOTCA"}}}}})
	m.requireJWT("web")
	api := m.startSidecar(instance{service: "api"})
	awaitDenied(t, m.native("web", map[string]*proxy{"api": api}), signedRequests(t))
	eventually(t, "Envoy refuses the key server", func() error { return atLeast(m.sum(api.Envoy, `^cluster\.jwks_cluster_idp\.ssl\.fail_verify_`), 1) })
	if api.app.served.Load() > 0 {
		t.Error("a token that was signed with a key from an untrusted server was accepted")
	}
}
