package store

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/test/kit/fakeoidc"
)

const redirectURI = "http://localhost:8550/oidc/callback"

// oidc is a working configuration.
func oidc(p *fakeoidc.Provider) map[string]any {
	return map[string]any{"OIDCDiscoveryURL": p.URL, "OIDCClientID": fakeoidc.ClientID, "OIDCClientSecret": fakeoidc.ClientSecret,
		"AllowedRedirectURIs": []string{"https://ui.example.com/back", redirectURI}, "OIDCScopes": []string{"groups", "openid"}, "OIDCACRValues": []string{"gold", "silver"},
		"ClaimMappings": map[string]string{"sub": "user"}, "ListClaimMappings": map[string]string{"groups": "groups"}, "VerboseOIDCLogging": true}
}

// visit simulates the browser and returns the parameters of the redirect.
func visit(t *testing.T, h *fixture, start OIDCStart) (state, code string) {
	t.Helper()
	at, err := h.StartOIDC(t.Context(), nil, &start)
	if err != nil {
		t.Fatal(err)
	}
	location := fakeoidc.Browse(t, at.AuthURL)
	if !strings.HasPrefix(location.String(), start.RedirectURI+"?") {
		t.Fatalf("unexpected redirect to %s", location)
	}
	return location.Query().Get("state"), location.Query().Get("code")
}

// browse logs in as the command does.
func (h *fixture) browse(t *testing.T) (*Token, error) {
	t.Helper()
	state, code := visit(t, h, OIDCStart{"sso", redirectURI, "mine", map[string]string{"who": "alice"}})
	return h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", state, code, "mine", nil})
}

func TestLoginByOIDC(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	p.Claims = map[string]any{"groups": []string{"ops", "dev"}}
	h.method("SSO", "oidc", oidc(p))
	h.rule("sso", `"ops" in list.groups`, "service", "of-${value.user}")
	token, err := h.browse(t)
	if err != nil {
		t.Fatal(err)
	}
	if len(token.ServiceIdentities) != 1 || token.ServiceIdentities[0].ServiceName != "of-alice" || token.AuthMethod != "SSO" || !token.Local ||
		token.Description != `token created via login: {"who":"alice"}` {
		t.Errorf("%+v", token)
	}
	if params := p.LastAuthRequest(); params.Get("scope") != "openid groups" || params.Get("acr_values") != "gold silver" || params.Get("nonce") == "" {
		t.Errorf("unexpected authorization request parameters: %v", params)
	}
	// A user in none of the groups is denied.
	p.Claims = nil
	if _, err := h.browse(t); err == nil || err.Error() != "Permission denied" {
		t.Errorf("user without a matching group: %v", err)
	}
	// Some providers return groups only from UserInfo and use another client authentication method.
	p = fakeoidc.New(t)
	p.UserInfo, p.SecretInBody = map[string]any{"sub": "alice", "groups": "ops", "iss": "ignored", "number": int64(9007199254740993)}, true
	c := oidc(p)
	c["ClaimMappings"] = map[string]string{"sub": "user", "number": "number"}
	h.method("SSO", "oidc", c)
	h.rule("sso", `value.number == "9007199254740993"`, "service", "n-${value.number}")
	if token, err = h.browse(t); err != nil || len(token.ServiceIdentities) != 2 {
		t.Errorf("%+v, %v", token, err)
	}
	p.UserInfo["sub"] = "bob"
	if _, err := h.browse(t); err == nil || !strings.Contains(err.Error(), "does not match the ID token") {
		t.Errorf("UserInfo for a different subject: %v", err)
	}
}

// A callback must match the pending login and its client.
func TestOIDCCallbackIsBoundToClient(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	h.method("sso", "oidc", oidc(p))
	h.method("other", "oidc", oidc(p))
	h.rule("sso", "", "service", "web")
	h.rule("other", "", "service", "web")
	start := OIDCStart{"sso", redirectURI, "mine", nil}
	state, code := visit(t, h, start)
	_, second := visit(t, h, start)
	for name, c := range map[string]struct {
		callback OIDCCallback
		wantErr  string
	}{
		"another client's nonce": {OIDCCallback{"sso", state, code, "yours", nil}, "ClientNonce"},
		"no nonce":               {OIDCCallback{"sso", state, code, "", nil}, "ClientNonce"},
		"another method":         {OIDCCallback{"other", state, code, "mine", nil}, "State"},
		"no state":               {OIDCCallback{"sso", "", code, "mine", nil}, "State"},
		"not base64":             {OIDCCallback{"sso", "=", code, "mine", nil}, "State"},
		"a changed state":        {OIDCCallback{"sso", "A" + state, code, "mine", nil}, "State"},
		"a long state":           {OIDCCallback{"sso", strings.Repeat("A", 5000), code, "mine", nil}, "State"},
		"no code":                {OIDCCallback{"sso", state, "", "mine", nil}, "no such code"},
		"a wrong code":           {OIDCCallback{"sso", state, "x", "mine", nil}, "no such code"},
		"another login's code":   {OIDCCallback{"sso", state, second, "mine", nil}, "another code_verifier"},
		"no method":              {OIDCCallback{"", state, code, "mine", nil}, "auth method"},
		"unknown method":         {OIDCCallback{"none", state, code, "mine", nil}, `auth method "none" not found`},
	} {
		if token, err := h.FinishOIDC(t.Context(), nil, &c.callback); err == nil || !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s: %v, %v", name, token, err)
		}
	}
	if _, err := h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", state, code, "mine", nil}); err != nil {
		t.Errorf("valid callback: %v", err)
	}
	if _, err := h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", state, code, "mine", nil}); err == nil || !strings.Contains(err.Error(), "no such code") {
		t.Errorf("replayed callback: %v", err)
	}
	// Rotating the client secret invalidates pending states.
	state, code = visit(t, h, start)
	changed := oidc(p)
	changed["OIDCClientSecret"] = "new"
	h.method("sso", "oidc", changed)
	if _, err := h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", state, code, "mine", nil}); err == nil || !strings.Contains(err.Error(), "State") {
		t.Errorf("after the secret was changed: %v", err)
	}
	if _, err := h.browse(t); err == nil || !strings.Contains(err.Error(), "invalid_client") || strings.Contains(err.Error(), "new") {
		t.Errorf("with a wrong secret: %v", err)
	}
}

func TestForgedIDTokens(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	h.method("sso", "oidc", oidc(p))
	h.rule("sso", "", "service", "web")
	for wantErr, forge := range map[string]func(claims jwt.MapClaims){
		"nonce":  func(claims jwt.MapClaims) { claims["nonce"] = "x" },
		"nonce ": func(claims jwt.MapClaims) { delete(claims, "nonce") },
		"(aud)":  func(claims jwt.MapClaims) { claims["aud"] = "another" },
		"(azp)": func(claims jwt.MapClaims) {
			claims["aud"], claims["azp"] = []string{fakeoidc.ClientID, "another"}, "another"
		},
		"(iss)":           func(claims jwt.MapClaims) { claims["iss"] = "http://evil.example" },
		"is expired":      func(claims jwt.MapClaims) { claims["iat"], claims["exp"] = 1000, 2000 },
		`no claim "exp"`:  func(claims jwt.MapClaims) { delete(claims, "exp") },
		`no claim "exp" `: func(claims jwt.MapClaims) { claims["exp"] = 0 },
		`no claim "iat"`:  func(claims jwt.MapClaims) { delete(claims, "iat") },
		`no claim "sub"`:  func(claims jwt.MapClaims) { delete(claims, "sub") },
		`no claim "sub" `: func(claims jwt.MapClaims) { claims["sub"] = 7 },
	} {
		p.EditClaims = forge
		if token, err := h.browse(t); err == nil || !strings.Contains(err.Error(), strings.TrimSpace(wantErr)) {
			t.Errorf("%s: %v, %v", wantErr, token, err)
		}
	}
	p.EditClaims = nil
	if _, err := h.browse(t); err != nil {
		t.Error(err)
	}
}

func TestOIDCMethodsAreChecked(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	for wantErr, change := range map[string]map[string]any{
		"'OIDCDiscoveryURL' must be set":               {"OIDCDiscoveryURL": ""},
		"OIDCDiscoveryURL must be a URL":               {"OIDCDiscoveryURL": "localhost"},
		"OIDCDiscoveryCACert":                          {"OIDCDiscoveryCACert": "x"},
		"'OIDCClientID' must be set":                   {"OIDCClientID": ""},
		"'OIDCClientSecret' must be set":               {"OIDCClientSecret": ""},
		"'AllowedRedirectURIs' must be set":            {"AllowedRedirectURIs": []string{}},
		"AllowedRedirectURIs[1] must be a URL":         {"AllowedRedirectURIs": []string{redirectURI, "x"}},
		"must not be set for type \"oidc\"":            {"JWKSURL": p.URL},
		"'BoundIssuer' and the leeways must not be":    {"ClockSkewLeeway": "1s"},
		"unsupported signing algorithm":                {"JWTSupportedAlgs": []string{"none"}},
		"error decoding config: json: unknown field":   {"Nonsense": 1},
		"ClaimMappings contains multiple mappings for": {"ClaimMappings": map[string]string{"a": "x", "b": "x"}},
	} {
		c := oidc(p)
		maps.Copy(c, change)
		_, err := h.SetAuthMethod(t.Context(), h.root, methodChange("sso", "oidc", c))
		if err == nil || !strings.Contains(err.Error(), wantErr) || strings.Contains(err.Error(), fakeoidc.ClientSecret) {
			t.Errorf("%s: %v", wantErr, err)
		}
	}
	h.method("sso", "oidc", oidc(p))
	h.method("signed", "jwt", map[string]any{"OIDCDiscoveryURL": p.URL})
	for wantErr, q := range map[string]OIDCStart{
		`unauthorized RedirectURI "http://evil.example"`: {"sso", "http://evil.example", "n", nil},
		`unauthorized RedirectURI ""`:                    {"sso", "", "n", nil},
		"no ClientNonce is set":                          {"sso", redirectURI, "", nil},
		`auth method "signed" is of type "jwt"`:          {"signed", redirectURI, "n", nil},
		`auth method "none" not found`:                   {"none", redirectURI, "n", nil},
		"RedirectURI and Meta are too long together":     {"sso", redirectURI, "n", map[string]string{"a": strings.Repeat("a", 2000)}},
	} {
		if at, err := h.StartOIDC(t.Context(), nil, &q); err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: %v, %v", wantErr, at, err)
		}
	}
	if _, err := h.Login(t.Context(), nil, &Login{AuthMethod: "sso", BearerToken: "x"}); err == nil || !strings.Contains(err.Error(), "log in with a browser") {
		t.Errorf("a bearer token: %v", err)
	}
	// The state parameter is opaque.
	at, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", redirectURI, "client-nonce", map[string]string{"a": "told"}})
	if err != nil {
		t.Fatal(err)
	}
	if u, err := url.Parse(at.AuthURL); err != nil || strings.Contains(at.AuthURL, "client-nonce") || len(u.Query().Get("state")) < 100 || u.Query().Get("client_secret") != "" {
		t.Errorf("%s, %v", at.AuthURL, err)
	}
}

// A null claim counts as missing. UserInfo never overrides other claims of the ID token.
func TestNullClaims(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	p.Claims = map[string]any{"groups": nil, "team": "blue"}
	p.UserInfo = map[string]any{"sub": "alice", "groups": []string{"ops"}, "team": "red"}
	c := oidc(p)
	c["ClaimMappings"] = map[string]string{"sub": "user", "/team": "team"}
	h.method("sso", "oidc", c)
	h.rule("sso", `"ops" in list.groups`, "service", "${value.team}-of-${value.user}")
	if token, err := h.browse(t); err != nil || token.ServiceIdentities[0].ServiceName != "blue-of-alice" {
		t.Errorf("%+v, %v", token, err)
	}
}

// The client secret and code do not follow redirects from the token endpoint.
func TestTokenRequestDoesNotFollowRedirects(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	sent := make(chan string, 1)
	redirectTarget := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sent <- string(body)
	}))
	defer redirectTarget.Close()
	p.SecretInBody = true
	p.Overrides = map[string]http.HandlerFunc{"/token": http.RedirectHandler(redirectTarget.URL, http.StatusTemporaryRedirect).ServeHTTP}
	h.method("sso", "oidc", oidc(p))
	if token, err := h.browse(t); err == nil || !strings.Contains(err.Error(), "307") {
		t.Errorf("%v, %v", token, err)
	}
	select {
	case body := <-sent:
		t.Errorf("the token request followed a redirect: %s", body)
	default:
	}
}

// Missing login endpoints and an unreachable provider are reported.
func TestProviderWithoutLogin(t *testing.T) {
	h, i := newFixture(t), newIssuer(t)
	c := oidc(&fakeoidc.Provider{URL: i.server.URL})
	h.method("sso", "oidc", c)
	if at, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", redirectURI, "n", nil}); err == nil || !strings.Contains(err.Error(), "authorization_endpoint") {
		t.Errorf("%v, %v", at, err)
	}
	i.server.Close()
	if at, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", redirectURI, "n", nil}); err == nil || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("%v, %v", at, err)
	}
}
