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

	"lictor/internal/test/fakeoidc"
)

const backTo = "http://localhost:8550/oidc/callback"

// oidc is a working configuration.
func oidc(p *fakeoidc.Provider) map[string]any {
	return map[string]any{"OIDCDiscoveryURL": p.URL, "OIDCClientID": fakeoidc.ClientID, "OIDCClientSecret": fakeoidc.ClientSecret,
		"AllowedRedirectURIs": []string{"https://ui.example.com/back", backTo}, "OIDCScopes": []string{"groups", "openid"}, "OIDCACRValues": []string{"gold", "silver"},
		"ClaimMappings": map[string]string{"sub": "user"}, "ListClaimMappings": map[string]string{"groups": "groups"}, "VerboseOIDCLogging": true}
}

// visit simulates the browser and returns the parameters of the redirect.
func visit(t *testing.T, h *fixture, start OIDCStart) (state, code string) {
	t.Helper()
	at, err := h.StartOIDC(t.Context(), nil, &start)
	if err != nil {
		t.Fatal(err)
	}
	back := fakeoidc.Browse(t, at.AuthURL)
	if !strings.HasPrefix(back.String(), start.RedirectURI+"?") {
		t.Fatalf("the browser is sent back to %s", back)
	}
	return back.Query().Get("state"), back.Query().Get("code")
}

// browse logs in as the command does.
func (h *fixture) browse(t *testing.T) (*Token, error) {
	t.Helper()
	state, code := visit(t, h, OIDCStart{"sso", backTo, "mine", map[string]string{"who": "alice"}})
	return h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", state, code, "mine", nil})
}

func TestLoginByOIDC(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	p.Claims = map[string]any{"groups": []string{"ops", "dev"}}
	h.method("SSO", "oidc", oidc(p))
	h.rule("sso", `"ops" in list.groups`, "service", "of-${value.user}")
	made, err := h.browse(t)
	if err != nil {
		t.Fatal(err)
	}
	if len(made.ServiceIdentities) != 1 || made.ServiceIdentities[0].ServiceName != "of-alice" || made.AuthMethod != "SSO" || !made.Local ||
		made.Description != `token created via login: {"who":"alice"}` {
		t.Errorf("%+v", made)
	}
	if asked := p.LastAuthRequest(); asked.Get("scope") != "openid groups" || asked.Get("acr_values") != "gold silver" || asked.Get("nonce") == "" {
		t.Errorf("the browser was sent with %v", asked)
	}
	// A user in none of the groups is denied.
	p.Claims = nil
	if _, err := h.browse(t); err == nil || err.Error() != "Permission denied" {
		t.Errorf("a stranger: %v", err)
	}
	// Some providers return groups only from UserInfo and use another client authentication method.
	p = fakeoidc.New(t)
	p.UserInfo, p.SecretInBody = map[string]any{"sub": "alice", "groups": "ops", "iss": "ignored", "number": int64(9007199254740993)}, true
	c := oidc(p)
	c["ClaimMappings"] = map[string]string{"sub": "user", "number": "number"}
	h.method("SSO", "oidc", c)
	h.rule("sso", `value.number == "9007199254740993"`, "service", "n-${value.number}")
	if made, err = h.browse(t); err != nil || len(made.ServiceIdentities) != 2 {
		t.Errorf("%+v, %v", made, err)
	}
	p.UserInfo["sub"] = "bob"
	if _, err := h.browse(t); err == nil || !strings.Contains(err.Error(), "does not match the ID token") {
		t.Errorf("claims of another: %v", err)
	}
}

// A callback must match the pending login and its client.
func TestOIDCCallbackIsBoundToClient(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	h.method("sso", "oidc", oidc(p))
	h.method("other", "oidc", oidc(p))
	h.rule("sso", "", "service", "web")
	h.rule("other", "", "service", "web")
	start := OIDCStart{"sso", backTo, "mine", nil}
	state, code := visit(t, h, start)
	_, second := visit(t, h, start)
	for name, c := range map[string]struct {
		back OIDCCallback
		says string
	}{
		"another's nonce":  {OIDCCallback{"sso", state, code, "yours", nil}, "ClientNonce"},
		"no nonce":         {OIDCCallback{"sso", state, code, "", nil}, "ClientNonce"},
		"another method":   {OIDCCallback{"other", state, code, "mine", nil}, "State"},
		"no state":         {OIDCCallback{"sso", "", code, "mine", nil}, "State"},
		"not base64":       {OIDCCallback{"sso", "=", code, "mine", nil}, "State"},
		"a changed state":  {OIDCCallback{"sso", "A" + state, code, "mine", nil}, "State"},
		"a long state":     {OIDCCallback{"sso", strings.Repeat("A", 5000), code, "mine", nil}, "State"},
		"no code":          {OIDCCallback{"sso", state, "", "mine", nil}, "no such code"},
		"a wrong code":     {OIDCCallback{"sso", state, "x", "mine", nil}, "no such code"},
		"another's code":   {OIDCCallback{"sso", state, second, "mine", nil}, "another code_verifier"},
		"no method":        {OIDCCallback{"", state, code, "mine", nil}, "auth method"},
		"no such a method": {OIDCCallback{"none", state, code, "mine", nil}, `auth method "none" not found`},
	} {
		if made, err := h.FinishOIDC(t.Context(), nil, &c.back); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, %v", name, made, err)
		}
	}
	if _, err := h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", state, code, "mine", nil}); err != nil {
		t.Errorf("the right one: %v", err)
	}
	if _, err := h.FinishOIDC(t.Context(), nil, &OIDCCallback{"sso", state, code, "mine", nil}); err == nil || !strings.Contains(err.Error(), "no such code") {
		t.Errorf("the right one again: %v", err)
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
	for says, forge := range map[string]func(all jwt.MapClaims){
		"nonce":           func(all jwt.MapClaims) { all["nonce"] = "x" },
		"nonce ":          func(all jwt.MapClaims) { delete(all, "nonce") },
		"(aud)":           func(all jwt.MapClaims) { all["aud"] = "another" },
		"(azp)":           func(all jwt.MapClaims) { all["aud"], all["azp"] = []string{fakeoidc.ClientID, "another"}, "another" },
		"(iss)":           func(all jwt.MapClaims) { all["iss"] = "http://evil.example" },
		"is expired":      func(all jwt.MapClaims) { all["iat"], all["exp"] = 1000, 2000 },
		`no claim "exp"`:  func(all jwt.MapClaims) { delete(all, "exp") },
		`no claim "exp" `: func(all jwt.MapClaims) { all["exp"] = 0 },
		`no claim "iat"`:  func(all jwt.MapClaims) { delete(all, "iat") },
		`no claim "sub"`:  func(all jwt.MapClaims) { delete(all, "sub") },
		`no claim "sub" `: func(all jwt.MapClaims) { all["sub"] = 7 },
	} {
		p.EditClaims = forge
		if made, err := h.browse(t); err == nil || !strings.Contains(err.Error(), strings.TrimSpace(says)) {
			t.Errorf("%s: %v, %v", says, made, err)
		}
	}
	p.EditClaims = nil
	if _, err := h.browse(t); err != nil {
		t.Error(err)
	}
}

func TestOIDCMethodsAreChecked(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	for says, change := range map[string]map[string]any{
		"'OIDCDiscoveryURL' must be set":               {"OIDCDiscoveryURL": ""},
		"OIDCDiscoveryURL must be a URL":               {"OIDCDiscoveryURL": "localhost"},
		"OIDCDiscoveryCACert":                          {"OIDCDiscoveryCACert": "x"},
		"'OIDCClientID' must be set":                   {"OIDCClientID": ""},
		"'OIDCClientSecret' must be set":               {"OIDCClientSecret": ""},
		"'AllowedRedirectURIs' must be set":            {"AllowedRedirectURIs": []string{}},
		"AllowedRedirectURIs[1] must be a URL":         {"AllowedRedirectURIs": []string{backTo, "x"}},
		"must not be set for type \"oidc\"":            {"JWKSURL": p.URL},
		"'BoundIssuer' and the leeways must not be":    {"ClockSkewLeeway": "1s"},
		"unsupported signing algorithm":                {"JWTSupportedAlgs": []string{"none"}},
		"error decoding config: json: unknown field":   {"Nonsense": 1},
		"ClaimMappings contains multiple mappings for": {"ClaimMappings": map[string]string{"a": "x", "b": "x"}},
	} {
		c := oidc(p)
		maps.Copy(c, change)
		_, err := h.SetAuthMethod(t.Context(), h.root, methodChange("sso", "oidc", c))
		if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), fakeoidc.ClientSecret) {
			t.Errorf("%s: %v", says, err)
		}
	}
	h.method("sso", "oidc", oidc(p))
	h.method("signed", "jwt", map[string]any{"OIDCDiscoveryURL": p.URL})
	for says, q := range map[string]OIDCStart{
		`unauthorized RedirectURI "http://evil.example"`: {"sso", "http://evil.example", "n", nil},
		`unauthorized RedirectURI ""`:                    {"sso", "", "n", nil},
		"no ClientNonce is set":                          {"sso", backTo, "", nil},
		`auth method "signed" is of type "jwt"`:          {"signed", backTo, "n", nil},
		`auth method "none" not found`:                   {"none", backTo, "n", nil},
		"RedirectURI and Meta are too long together":     {"sso", backTo, "n", map[string]string{"a": strings.Repeat("a", 2000)}},
	} {
		if at, err := h.StartOIDC(t.Context(), nil, &q); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v, %v", says, at, err)
		}
	}
	if _, err := h.Login(t.Context(), nil, &Login{AuthMethod: "sso", BearerToken: "x"}); err == nil || !strings.Contains(err.Error(), "log in with a browser") {
		t.Errorf("a bearer token: %v", err)
	}
	// The state parameter is opaque.
	at, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", backTo, "client-nonce", map[string]string{"a": "told"}})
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
	if made, err := h.browse(t); err != nil || made.ServiceIdentities[0].ServiceName != "blue-of-alice" {
		t.Errorf("%+v, %v", made, err)
	}
}

// The client secret and code do not follow redirects from the token endpoint.
func TestCodesAreNotSentOn(t *testing.T) {
	h, p := newFixture(t), fakeoidc.New(t)
	sent := make(chan string, 1)
	elsewhere := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sent <- string(body)
	}))
	defer elsewhere.Close()
	p.SecretInBody = true
	p.Overrides = map[string]http.HandlerFunc{"/token": http.RedirectHandler(elsewhere.URL, http.StatusTemporaryRedirect).ServeHTTP}
	h.method("sso", "oidc", oidc(p))
	if made, err := h.browse(t); err == nil || !strings.Contains(err.Error(), "307") {
		t.Errorf("%v, %v", made, err)
	}
	select {
	case body := <-sent:
		t.Errorf("sent on: %s", body)
	default:
	}
}

// Missing login endpoints and an unreachable provider are reported.
func TestProviderWithoutLogin(t *testing.T) {
	h, i := newFixture(t), newIssuer(t)
	c := oidc(&fakeoidc.Provider{URL: i.server.URL})
	h.method("sso", "oidc", c)
	if at, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", backTo, "n", nil}); err == nil || !strings.Contains(err.Error(), "authorization_endpoint") {
		t.Errorf("%v, %v", at, err)
	}
	i.server.Close()
	if at, err := h.StartOIDC(t.Context(), nil, &OIDCStart{"sso", backTo, "n", nil}); err == nil || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("%v, %v", at, err)
	}
}
