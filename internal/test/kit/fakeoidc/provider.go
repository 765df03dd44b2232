// Package fakeoidc is an OpenID Connect provider for tests. It logs every user in without a prompt and validates requests strictly.
package fakeoidc

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Credentials of the provider's only client. The secret contains characters that need URL escaping.
const (
	ClientID     = "lictor"
	ClientSecret = "s3cret/+: &"
)

// A Provider runs until the test ends. Exported fields may be changed while no login is in progress.
type Provider struct {
	URL          string
	Claims       map[string]any             // additional ID token claims
	UserInfo     map[string]any             // the UserInfo endpoint's response
	EditClaims   func(claims jwt.MapClaims) // modifies the ID token before it is signed
	SecretInBody bool                       // require client_secret_post
	SendIssuer   bool                       // add the iss parameter to the redirect (RFC 9207)
	CA           string                     // PEM certificate, set by NewTLS
	// Overrides replaces the handlers of paths such as /token.
	Overrides map[string]http.HandlerFunc

	key          *ecdsa.PrivateKey
	mu           sync.Mutex // guards the fields below
	codes        map[string]url.Values
	accessTokens map[string]bool
	lastAuth     url.Values
}

// New starts a Provider.
func New(t testing.TB) *Provider { return start(t, (*httptest.Server).Start) }

// NewTLS starts a Provider that serves HTTPS. Clients must trust its CA field.
func NewTLS(t testing.TB) *Provider { return start(t, (*httptest.Server).StartTLS) }

func start(t testing.TB, serve func(*httptest.Server)) *Provider {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	p := &Provider{key: key, codes: map[string]url.Values{}, accessTokens: map[string]bool{}}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /.well-known/openid-configuration", p.discovery)
	mux.HandleFunc("GET /keys", p.keys)
	mux.HandleFunc("GET /authorize", p.authorize)
	mux.HandleFunc("POST /token", p.token)
	mux.HandleFunc("GET /userinfo", p.userInfo)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if override := p.Overrides[r.URL.Path]; override != nil {
			override(w, r)
			return
		}
		mux.ServeHTTP(w, r)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // tests cause handshake errors on purpose
	serve(server)
	t.Cleanup(server.Close)
	p.URL = server.URL
	if cert := server.Certificate(); cert != nil {
		p.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}))
	}
	return p
}

// LastAuthRequest returns the query parameters of the last valid authorization request.
func (p *Provider) LastAuthRequest() url.Values {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastAuth
}

// Browse requests address like a browser, without verifying certificates, and returns the redirect target.
func Browse(t testing.TB, address string) *url.URL {
	t.Helper()
	browser := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	r, err := browser.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	redirect, err := r.Location()
	if err != nil {
		t.Fatalf("%s: %s", address, r.Status)
	}
	return redirect
}

func writeJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v)
}

func writeError(w http.ResponseWriter, code, description string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusBadRequest)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": code, "error_description": description})
}

func (p *Provider) discovery(w http.ResponseWriter, _ *http.Request) {
	authMethod := "client_secret_basic"
	if p.SecretInBody {
		authMethod = "client_secret_post"
	}
	metadata := map[string]any{"issuer": p.URL, "jwks_uri": p.URL + "/keys", "authorization_endpoint": p.URL + "/authorize",
		"token_endpoint": p.URL + "/token", "token_endpoint_auth_methods_supported": []string{authMethod}, "authorization_response_iss_parameter_supported": p.SendIssuer}
	if p.UserInfo != nil {
		metadata["userinfo_endpoint"] = p.URL + "/userinfo"
	}
	writeJSON(w, metadata)
}

func (p *Provider) keys(w http.ResponseWriter, _ *http.Request) {
	b, _ := p.key.PublicKey.Bytes()
	encode := base64.RawURLEncoding.EncodeToString
	writeJSON(w, map[string]any{"keys": []any{map[string]string{"kty": "EC", "crv": "P-256", "kid": "1", "x": encode(b[1:33]), "y": encode(b[33:])}}})
}

// authorize redirects the browser to the client with an authorization code.
func (p *Provider) authorize(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	redirect, err := url.Parse(q.Get("redirect_uri"))
	if err != nil || q.Get("client_id") != ClientID || q.Get("response_type") != "code" || q.Get("code_challenge_method") != "S256" {
		writeError(w, "invalid_request", "not a request for a code")
		return
	}
	code := rand.Text()
	p.mu.Lock()
	p.codes[code], p.lastAuth = q, q
	p.mu.Unlock()
	params := url.Values{"code": {code}, "state": {q.Get("state")}}
	if p.SendIssuer {
		params.Set("iss", p.URL)
	}
	redirect.RawQuery = params.Encode()
	http.Redirect(w, r, redirect.String(), http.StatusFound)
}

// token redeems a code, once.
func (p *Provider) token(w http.ResponseWriter, r *http.Request) {
	id, secret, basic := r.BasicAuth()
	id, _ = url.QueryUnescape(id)
	secret, _ = url.QueryUnescape(secret)
	if p.SecretInBody {
		id, secret = r.FormValue("client_id"), r.FormValue("client_secret")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	authRequest := p.codes[r.FormValue("code")]
	delete(p.codes, r.FormValue("code"))
	challenge := sha256.Sum256([]byte(r.FormValue("code_verifier")))
	switch {
	case id != ClientID || secret != ClientSecret || basic == p.SecretInBody:
		writeError(w, "invalid_client", "")
		return
	case authRequest == nil || r.FormValue("grant_type") != "authorization_code":
		writeError(w, "invalid_grant", "no such code")
		return
	case authRequest.Get("redirect_uri") != r.FormValue("redirect_uri"):
		writeError(w, "invalid_grant", "another redirect_uri")
		return
	case authRequest.Get("code_challenge") != base64.RawURLEncoding.EncodeToString(challenge[:]):
		writeError(w, "invalid_grant", "another code_verifier")
		return
	}
	claims := jwt.MapClaims{"iss": p.URL, "aud": ClientID, "sub": "alice", "nonce": authRequest.Get("nonce"),
		"iat": jwt.NewNumericDate(time.Now()), "exp": jwt.NewNumericDate(time.Now().Add(time.Minute))}
	if acrValues := strings.Fields(authRequest.Get("acr_values")); len(acrValues) > 0 {
		claims["acr"] = acrValues[0]
	}
	for name, claim := range p.Claims {
		claims[name] = claim
	}
	if p.EditClaims != nil {
		p.EditClaims(claims)
	}
	t := jwt.NewWithClaims(jwt.SigningMethodES256, claims)
	t.Header["kid"] = "1"
	signed, _ := t.SignedString(p.key)
	access := rand.Text()
	p.accessTokens[access] = true
	writeJSON(w, map[string]any{"access_token": access, "token_type": "Bearer", "id_token": signed})
}

func (p *Provider) userInfo(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	const scheme = "Bearer "
	got := r.Header.Get("Authorization")
	if len(got) <= len(scheme) || got[:len(scheme)] != scheme || !p.accessTokens[got[len(scheme):]] {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	writeJSON(w, p.UserInfo)
}
