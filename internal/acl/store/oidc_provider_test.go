package store

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"lictor/internal/auth/jwt"
	"lictor/internal/test/kit/fakeoidc"
	"lictor/internal/test/kit/tier"
)

// page serves a fixed body and content type.
func page(kind, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", kind)
		_, _ = io.WriteString(w, body)
	}
}

// Any malformed provider response fails the login with a short, specific error.
func TestMalformedProviderResponses(t *testing.T) {
	tier.Slow(t)
	const discovery, html = "/.well-known/openid-configuration", "<!DOCTYPE html><title>Maintenance</title>"
	padding := strings.Repeat(" ", 2<<20)
	broken := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, html, http.StatusBadGateway) }
	redirectLoop := func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, http.StatusFound) }
	hang := func(_ http.ResponseWriter, r *http.Request) { // until the client cancels
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}
	for _, c := range []struct {
		path    string
		handler http.HandlerFunc
		wantErr string
	}{
		{discovery, page("text/html", html), "unexpected JSON"},
		{discovery, page("application/json", "[]"), "failed to decode provider discovery"},
		{discovery, page("application/json", "null"), "did not match"},
		{discovery, page("application/json", padding+"{}"), "returned more than 1048576 bytes"},
		{discovery, broken, "502 Bad Gateway"},
		{discovery, redirectLoop, "stopped after 5 redirects"},
		{discovery, hang, "deadline exceeded"},
		{"/keys", page("text/html", html), "unexpected JSON"},
		{"/keys", page("application/json", `{"keys": [{"kty": "EC"}, {"kty": 7}]}`), "no known key"},
		{"/keys", page("application/json", `{"error": "busy"}`), `no "keys" member`},
		{"/keys", page("application/json", `{"keys": []}`), "no known key"},
		{"/keys", redirectLoop, "stopped after 5 redirects"},
		{"/keys", hang, "deadline exceeded"},
		{"/token", page("text/html", html), "cannot parse json"},
		{"/token", page("text/plain", "access_token=x"), "no ID token"},
		{"/token", page("application/json", `{"access_token": "x", "id_token": 7}`), "no ID token"},
		{"/token", page("application/json", `{"access_token": "x", "id_token": "x.y.z"}`), "token is malformed"},
		{"/token", page("application/json", padding+`{"access_token": "x"}`), "cannot parse json"},
		{"/token", page("application/json", `{"error": "x", "error_description": "`+strings.Repeat(`\u001b`, 1000)+`"}`), `rejected the authorization code: "\x1b`},
		{"/token", broken, "502 Bad Gateway"},
		{"/token", redirectLoop, "302 Found"},
		{"/token", hang, "deadline exceeded"},
	} {
		h, p := newFixture(t), fakeoidc.New(t)
		h.method("sso", "oidc", oidc(p))
		p.Overrides = map[string]http.HandlerFunc{c.path: c.handler}
		h.rule("sso", "", "service", "web")
		timeoutCtx := func() context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			t.Cleanup(cancel)
			return ctx
		}
		at, err := h.StartOIDC(timeoutCtx(), nil, &OIDCStart{"sso", redirectURI, "mine", nil})
		if err == nil {
			params := fakeoidc.Browse(t, at.AuthURL).Query()
			_, err = h.FinishOIDC(timeoutCtx(), nil, &OIDCCallback{"sso", params.Get("state"), params.Get("code"), "mine", nil})
		}
		if err == nil || !strings.Contains(err.Error(), c.wantErr) || len(err.Error()) > 1200 || strings.Contains(err.Error(), "<title>") {
			t.Errorf("%s, %s: %.2000v", c.path, c.wantErr, err)
		}
	}
}

// Only the method's configured CA is trusted.
func TestProviderOverTLS(t *testing.T) {
	h, p := newFixture(t), fakeoidc.NewTLS(t)
	c := oidc(p)
	start := func() error {
		if _, err := h.SetAuthMethod(t.Context(), h.root, methodChange("sso", "oidc", c)); err != nil {
			return err
		}
		_, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", redirectURI, "mine", nil})
		return err
	}
	if err := start(); err == nil || !strings.Contains(err.Error(), "certificate signed by unknown authority") {
		t.Errorf("with the system CAs: %v", err)
	}
	c["OIDCDiscoveryCACert"] = otherCA(t)
	if err := start(); err == nil || !strings.Contains(err.Error(), "x509:") {
		t.Errorf("with an unrelated CA: %v", err)
	}
	c["OIDCDiscoveryCACert"] = p.CA
	p.UserInfo = map[string]any{"sub": "alice", "groups": "ops"}
	h.method("sso", "oidc", c)
	h.rule("sso", `"ops" in list.groups`, "service", "web")
	if _, err := h.browse(t); err != nil {
		t.Errorf("with the provider's CA: %v", err)
	}
	// An HTTPS request is never downgraded to HTTP.
	bare := fakeoidc.New(t)
	h.Keys = jwt.SharedKeys()
	p.Overrides = map[string]http.HandlerFunc{"/keys": http.RedirectHandler(bare.URL+"/keys", http.StatusFound).ServeHTTP}
	if err := start(); err == nil || !strings.Contains(err.Error(), "refused redirect from https:// to http://") {
		t.Errorf("JWKS redirect to HTTP: %v", err)
	}
	h.Keys = jwt.SharedKeys()
	p.Overrides = map[string]http.HandlerFunc{"/.well-known/openid-configuration": page("application/json", `{"issuer": "`+p.URL+`", "jwks_uri": "`+p.URL+
		`/keys", "authorization_endpoint": "`+p.URL+`/authorize", "token_endpoint": "`+bare.URL+`/token"}`)}
	p.Overrides["/keys"] = page("application/json", `{"keys": []}`)
	if err := start(); err == nil || !strings.Contains(err.Error(), `advertises the insecure endpoint "`+bare.URL) {
		t.Errorf("token endpoint without TLS: %v", err)
	}
}

// otherCA returns an unrelated CA certificate.
func otherCA(t *testing.T) string {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}))
}

// The code is redeemed only if the iss parameter matches the provider.
func TestIssuerParameterMustMatch(t *testing.T) {
	h, provider, other := newFixture(t), fakeoidc.New(t), fakeoidc.New(t)
	provider.SendIssuer = true
	codes := make(chan string, 9)
	other.Overrides = map[string]http.HandlerFunc{"/token": func(_ http.ResponseWriter, r *http.Request) { codes <- r.FormValue("code") }}
	h.method("honest", "oidc", oidc(provider))
	h.method("other", "oidc", oidc(other))
	h.rule("honest", "", "service", "web")
	h.rule("other", "", "service", "web")
	text := func(s string) *string { return &s }
	for _, c := range []struct {
		method  string
		iss     *string
		wantErr string // "" is success
	}{
		{"honest", text(provider.URL), ""},
		{"honest", nil, ""}, // a client that does not forward iss
		{"honest", text(""), "lacks the issuer parameter (iss)"},
		{"honest", text(other.URL), "names a different issuer (iss)"},
		{"other", text(provider.URL), "names a different issuer (iss)"},
	} {
		state, code := visit(t, h, OIDCStart{c.method, redirectURI, "mine", nil})
		_, err := h.FinishOIDC(t.Context(), nil, &OIDCCallback{c.method, state, code, "mine", c.iss})
		if (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if len(codes) > 0 {
		t.Errorf("authorization code %q was sent to another provider", <-codes)
	}
}

// The acr claim must be one of OIDCACRValues.
func TestACRValuesAreRequired(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	c := oidc(p)
	h.method("sso", "oidc", c)
	h.rule("sso", "", "service", "web")
	for _, acr := range []any{"bronze", nil, "", []string{"gold"}, "Gold"} {
		p.Claims = map[string]any{"acr": acr}
		if token, err := h.browse(t); err == nil || !strings.Contains(err.Error(), "OIDCACRValues") {
			t.Errorf("%v: %v, %v", acr, token, err)
		}
	}
	p.Claims["acr"] = "silver"
	if _, err := h.browse(t); err != nil {
		t.Error(err)
	}
	p.Claims["acr"] = "bronze"
	delete(c, "OIDCACRValues")
	h.method("sso", "oidc", c)
	if _, err := h.browse(t); err != nil {
		t.Errorf("without OIDCACRValues: %v", err)
	}
}

// A UserInfo failure is tolerated only if the ID token has all mapped claims. Otherwise a negated selector could match by
// mistake.
func TestUserInfoFailure(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	p.UserInfo = map[string]any{"sub": "alice", "groups": []string{"guests"}}
	h.method("sso", "oidc", oidc(p))
	h.rule("sso", `"guests" not in list.groups`, "service", "web")
	redirectTarget := httptest.NewServer(page("application/json", `{"sub": "alice", "groups": []}`))
	defer redirectTarget.Close()
	for wantErr, handler := range map[string]http.HandlerFunc{
		"500 Internal Server Error":     func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
		"unexpected JSON":               page("application/jwt", "x.y.z"),
		"does not match the ID token":   page("application/json", `{"groups": []}`),
		"does not match the ID token ":  page("application/json", `{"sub": {}, "groups": []}`),
		"does not match the ID token  ": page("application/json", `null`),
		"307 Temporary Redirect":        http.RedirectHandler(redirectTarget.URL, http.StatusTemporaryRedirect).ServeHTTP,
	} {
		p.Overrides = map[string]http.HandlerFunc{"/userinfo": handler}
		p.Claims = nil
		token, err := h.browse(t)
		if err == nil || !strings.Contains(err.Error(), strings.TrimSpace(wantErr)) || !strings.Contains(err.Error(), "lacks mapped claims (groups)") {
			t.Errorf("%s: %v, %v", wantErr, token, err)
		}
		p.Claims = map[string]any{"groups": []string{"ops"}}
		if _, err := h.browse(t); err != nil {
			t.Errorf("%s, with all claims in the ID token: %v", wantErr, err)
		}
	}
}
