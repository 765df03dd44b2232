package store

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"

	"lictor/internal/acl"
	"lictor/internal/auth"
	"lictor/internal/auth/jwt"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A fixture is a Service and a Resolver over a private state store.
type fixture struct {
	*testing.T
	*Service
	resolver *Resolver
	root     acl.Authorizer
}

const rootSecret = "00000000-aaaa-4aaa-8aaa-000000000001"

func newFixture(t *testing.T) *fixture {
	t.Helper()
	log, err := state.NewLocal(10, Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	h := &fixture{T: t, Service: &Service{Log: log, InitialSecret: noSecret, Datacenter: "dc1", Enabled: true, Keys: jwt.SharedKeys()}}
	h.resolver = &Resolver{DB: log.DB, Datacenter: "dc1", Context: t.Context()}
	if err := h.Initialize(t.Context(), rootSecret); err != nil {
		t.Fatal(err)
	}
	h.root = h.resolve(rootSecret)
	return h
}

func (h *fixture) resolve(secret string) acl.Authorizer {
	h.Helper()
	az, err := h.resolver.Resolve(secret)
	if err != nil {
		h.Fatal(err)
	}
	return az
}

func (h *fixture) policy(name, rules string) *Policy {
	h.Helper()
	p, err := h.SetPolicy(h.Context(), h.root, &PolicyChange{Policy{Name: name, Rules: rules}})
	if err != nil {
		h.Fatal(err)
	}
	return p
}

func (h *fixture) token(t Token) *Token {
	h.Helper()
	created, err := h.SetToken(h.Context(), h.root, &TokenChange{t, true})
	if err != nil {
		h.Fatal(err)
	}
	return created
}

// Changes to a token, its policies or its roles apply to the next request.
func TestChangesApplyImmediately(t *testing.T) {
	h := newFixture(t)
	p := h.policy("p", `key "a" { policy = "read" }`)
	role, err := h.SetRole(t.Context(), h.root, &RoleChange{Role{Name: "r", Grants: Grants{Policies: []Link{{Name: "p"}}}}})
	if err != nil {
		t.Fatal(err)
	}
	tok := h.token(Token{Grants: Grants{Roles: []Link{{ID: role.ID}}}})
	before := h.resolve(tok.SecretID)
	if !before.Allow(acl.Key, "a", acl.Read) || before.Allow(acl.Key, "a", acl.Write) || before != h.resolve(tok.SecretID) {
		t.Error("the role's policy does not apply, or the authorizer was not cached")
	}
	ended := acl.Ended(before)
	if _, err := h.SetPolicy(t.Context(), h.root, &PolicyChange{Policy{ID: p.ID, Name: "p", Rules: `key "a" { policy = "write" }`}}); err != nil {
		t.Fatal(err)
	}
	<-ended // blocking queries wake up
	if after := h.resolve(tok.SecretID); !after.Allow(acl.Key, "a", acl.Write) || after.ID() == before.ID() {
		t.Error("the updated policy does not apply")
	}
	if _, err := h.DeleteRole(t.Context(), h.root, &ByID{role.ID}); err != nil {
		t.Fatal(err)
	}
	if h.resolve(tok.SecretID).Allow(acl.Key, "a", acl.Read) {
		t.Error("a deleted role still grants access")
	}
	ended = acl.Ended(h.resolve(tok.SecretID))
	if existed, err := h.DeleteToken(t.Context(), h.root, &ByID{tok.AccessorID}); !existed || err != nil {
		t.Fatal(existed, err)
	}
	<-ended
	if _, err := h.resolver.Resolve(tok.SecretID); !errors.Is(err, acl.ErrNotFound) {
		t.Errorf("deleted token: got %v, want ErrNotFound", err)
	}
	if none := h.resolve(""); none.Accessor() != "" || none.Allow(acl.Key, "a", acl.Read) {
		t.Error("the anonymous token has permissions")
	}
}

// Expired tokens are rejected and reaped.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFixture(t)
		ctx, stop := context.WithCancel(t.Context())
		h.resolver.Context = ctx
		done := make(chan struct{})
		go func() { h.Reap(ctx); close(done) }()
		tok := h.token(Token{ExpirationTTL: time.Minute})
		az := h.resolve(tok.SecretID)
		ended := acl.Ended(az)
		time.Sleep(time.Minute - time.Second)
		h.resolve(tok.SecretID)
		time.Sleep(time.Second)
		<-ended
		if _, err := h.resolver.Resolve(tok.SecretID); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("an expired token: %v", err)
		}
		synctest.Wait()
		if Tokens.Get(h.Log.DB().Read(), tok.AccessorID) != nil {
			t.Error("the expired token was not reaped")
		}
		stop()
		<-done
		synctest.Wait()
	})
}

func TestBootstrapSucceedsOnlyOnce(t *testing.T) {
	h := newFixture(t)
	_, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{})
	if err == nil || !strings.HasPrefix(err.Error(), "Permission denied: ACL bootstrap no longer allowed (reset index: ") {
		t.Fatal(err)
	}
	at, cleared := BootstrapIndex(h.Log.DB().Read()), false
	h.ResetIndex, h.ClearResetIndex = func() uint64 { return at }, func() { cleared = true }
	tok, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{})
	if err != nil || !cleared || !h.resolve(tok.SecretID).Allow(acl.ACL, "", acl.Write) {
		t.Errorf("%v, %v", tok, err)
	}
	if _, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{}); err == nil {
		t.Error("the reset index was accepted twice")
	}
}

func TestSecretsRequireACLWrite(t *testing.T) {
	h := newFixture(t)
	h.policy("look", `acl = "read"`)
	reader := h.resolve(h.token(Token{Grants: Grants{Policies: []Link{{Name: "look"}}}}).SecretID)
	all, _, err := h.Queries().Tokens(h.Log.DB().Read(), reader, &ListTokens{})
	text, _ := json.Marshal(all)
	if err != nil || strings.Contains(string(text), rootSecret) || !strings.Contains(string(text), "hidden") {
		t.Errorf("%s, %v", text, err)
	}
	got, _, err := h.Queries().Token(h.Log.DB().Read(), reader, &OneToken{AccessorID: h.root.Accessor(), Expanded: true})
	if err != nil || got.SecretID != redactedSecret || len(got.ExpandedPolicies) != 1 {
		t.Errorf("%v, %v", got, err)
	}
}

// Accessors are public, so none may work as the secret of another token.
func TestAccessorIsNeverAnotherTokensSecret(t *testing.T) {
	h := newFixture(t)
	old := h.token(Token{})
	upper := h.token(Token{SecretID: "DEADBEEF-0000-0000-0000-000000000000"})
	for _, c := range []struct {
		token Token
		field string
	}{
		{Token{SecretID: old.AccessorID}, "SecretID"},
		{Token{SecretID: strings.ToUpper(old.AccessorID)}, "SecretID"},
		{Token{AccessorID: old.SecretID}, "AccessorID"},
		{Token{AccessorID: strings.ToUpper(old.SecretID)}, "AccessorID"},
		{Token{AccessorID: strings.ToLower(upper.SecretID)}, "AccessorID"},
	} {
		_, err := h.SetToken(t.Context(), h.root, &TokenChange{Token: c.token, Create: true})
		if want := "Invalid Token: " + c.field + " is already in use"; err == nil || err.Error() != want {
			t.Errorf("accessor %q, secret %q: got %v, want %s", c.token.AccessorID, c.token.SecretID, err, want)
		}
	}
	at := BootstrapIndex(h.Log.DB().Read())
	h.ResetIndex = func() uint64 { return at }
	if _, err := h.Bootstrap(t.Context(), acl.DenyAll(), &Bootstrap{Secret: h.root.Accessor()}); err == nil || !strings.Contains(err.Error(), "already in use") {
		t.Errorf("bootstrap with an accessor as the secret: %v", err)
	}

	const both, accessor = "deadbeef-0000-0000-0000-000000000001", "deadbeef-0000-0000-0000-000000000002"
	h.token(Token{AccessorID: both, SecretID: both})

	// A pair in an old Raft log is applied, and both tokens work and stay editable.
	stored := Token{AccessorID: accessor, SecretID: h.token(Token{}).AccessorID}
	if _, err := h.Log.Apply(t.Context(), &SetToken{Token: stored, Create: true}); err != nil {
		t.Fatal(err)
	}
	if got := h.resolve(stored.SecretID).Accessor(); got != accessor {
		t.Errorf("the stored secret resolves to %s", got)
	}
	for _, edit := range []Token{stored, {AccessorID: stored.SecretID}} {
		if _, err := h.SetToken(t.Context(), h.root, &TokenChange{Token: edit}); err != nil {
			t.Errorf("edit %s: %v", edit.AccessorID, err)
		}
	}
}

// Token IDs keep their letter case, accessor lookup ignores case, and reserved IDs are rejected.
func TestTokenIDs(t *testing.T) {
	h := newFixture(t)
	const accessor, secret = "00000000-DEAD-BEEF-0000-000000000000", "DEADBEEF-0000-0000-0000-000000000000"
	h.token(Token{AccessorID: accessor, SecretID: secret})
	if az := h.resolve(secret); az.Accessor() != accessor {
		t.Errorf("the secret resolves to accessor %s", az.Accessor())
	}
	for _, id := range []string{accessor, strings.ToLower(accessor)} {
		got, _, err := h.Queries().Token(h.Log.DB().Read(), h.root, &OneToken{AccessorID: id})
		if err != nil || got.AccessorID != accessor || got.SecretID != secret {
			t.Errorf("%s: %v, %v", id, got, err)
		}
		if e, err := h.Explain(t.Context(), h.root, &ExplainRequest{id, "key", "x", "read"}); err != nil || e.AccessorID != accessor {
			t.Errorf("%s: %v, %v", id, e, err)
		}
		if _, err := h.SetToken(t.Context(), h.root, &TokenChange{Token: Token{AccessorID: id, Description: id}}); err != nil {
			t.Errorf("%s: %v", id, err)
		}
	}
	for _, duplicate := range []Token{{AccessorID: strings.ToLower(accessor)}, {SecretID: secret}, {AccessorID: AnonymousID}, {SecretID: AnonymousID}} {
		if created, err := h.SetToken(t.Context(), h.root, &TokenChange{Token: duplicate, Create: true}); err == nil {
			t.Errorf("created a token with a duplicate or reserved ID: %v", created)
		}
	}
	if deleted, err := h.DeleteToken(t.Context(), h.root, &ByID{strings.ToLower(accessor)}); err != nil || !deleted {
		t.Errorf("%v, %v", deleted, err)
	}
}

func TestExplain(t *testing.T) {
	h := newFixture(t)
	h.policy("wide", `key_prefix "" { policy = "write" }`)
	h.policy("narrow", `key "secret" { policy = "deny" } operator = "read"`)
	tok := h.token(Token{Grants: Grants{Policies: []Link{{Name: "wide"}, {Name: "narrow"}}}})
	for _, c := range []struct {
		resource acl.Resource
		name     string
		access   acl.Access
		allowed  bool
		rule     string
		needed   string
	}{
		{acl.Key, "secret", acl.Read, false, `key "secret" { policy = "deny" }`, ""}, // a deny overrides any added rule
		{acl.Key, "other", acl.Write, true, `key_prefix "" { policy = "write" }`, ""},
		{acl.Mesh, "", acl.Read, true, `operator = "read"`, ""},
		{acl.Service, "web", acl.Write, false, "", `service "web" { policy = "write" }`},
		{acl.Key, "", acl.WritePrefix, false, `key "secret" { policy = "deny" }`, ""},
		{acl.Key, "secret", acl.List, true, "acl.enable_key_list_policy = false", ""},
		{acl.Operator, "", acl.Write, false, `operator = "read"`, `operator = "write"`},
	} {
		e, err := h.Explain(t.Context(), h.root, &ExplainRequest{tok.AccessorID, string(c.resource), c.name, string(c.access)})
		if err != nil || e.Allowed != c.allowed || e.Deciding != c.rule || e.Needed != c.needed {
			t.Errorf("%v: %+v, %v", c, e, err)
		}
	}
	h.Defaults.AllowAll = true
	if e, err := h.Explain(t.Context(), h.root, &ExplainRequest{tok.AccessorID, "acl", "", "read"}); err != nil || e.Allowed || e.Default != "deny" {
		t.Errorf("default policy allow must not grant acl:read: %+v, %v", e, err)
	}
	var denial *acl.Denial
	if _, err := h.Explain(t.Context(), h.resolve(tok.SecretID), &ExplainRequest{"", "key", "x", "read"}); !errors.As(err, &denial) {
		t.Errorf("without acl:read: got %v, want a denial", err)
	}
}

// An issuer signs tokens, and publishes its key.
type issuer struct {
	key     *ecdsa.PrivateKey
	server  *httptest.Server
	id      string
	fetches int
}

func newIssuer(t *testing.T) *issuer {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	i := &issuer{key: key, id: "k1"}
	i.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "openid-configuration") {
			fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %q}`, i.server.URL, i.server.URL+"/keys")
			return
		}
		i.fetches++
		b, _ := i.key.PublicKey.Bytes()
		e := base64.RawURLEncoding.EncodeToString
		fmt.Fprintf(w, `{"keys": [{"kty": "oct", "k": "AAAA"}, {"kty": "EC", "crv": "P-256", "kid": %q, "x": %q, "y": %q}]}`, i.id, e(b[1:33]), e(b[33:]))
	}))
	t.Cleanup(i.server.Close)
	return i
}

func (i *issuer) pem() string {
	b, _ := x509.MarshalPKIXPublicKey(&i.key.PublicKey)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: b}))
}

func (i *issuer) sign(c gojwt.MapClaims) string {
	t := gojwt.NewWithClaims(gojwt.SigningMethodES256, c)
	t.Header["kid"] = i.id
	s, _ := t.SignedString(i.key)
	return s
}

func (h *fixture) method(name, kind string, config any) {
	h.Helper()
	if _, err := h.SetAuthMethod(h.Context(), h.root, methodChange(name, kind, config)); err != nil {
		h.Fatal(err)
	}
}

func methodChange(name, kind string, config any) *AuthMethodChange {
	text, _ := json.Marshal(config)
	return &AuthMethodChange{AuthMethod{Name: name, Type: kind, Config: text}}
}

func (h *fixture) rule(method, selector, kind, name string) {
	h.Helper()
	if _, err := h.SetBindingRule(h.Context(), h.root, &BindingRuleChange{BindingRule{AuthMethod: method, Selector: selector, BindType: kind, BindName: name}}); err != nil {
		h.Fatal(err)
	}
}

func TestLoginByJWT(t *testing.T) {
	h, i, other := newFixture(t), newIssuer(t), newIssuer(t)
	common := map[string]any{"BoundAudiences": []string{"lic"}, "ClaimMappings": map[string]string{"sub": "sub", "/org/team": "team"}, "ListClaimMappings": map[string]string{"groups": "groups"}}
	withCommon := func(config map[string]any) map[string]any {
		for k, v := range common {
			config[k] = v
		}
		return config
	}
	h.method("keys", "jwt", withCommon(map[string]any{"JWTValidationPubKeys": []string{other.pem(), i.pem()}, "BoundIssuer": "i"}))
	h.method("jwks", "jwt", withCommon(map[string]any{"JWKSURL": i.server.URL + "/keys"}))
	h.method("oidc", "jwt", withCommon(map[string]any{"OIDCDiscoveryURL": i.server.URL}))
	for _, m := range []string{"keys", "jwks", "oidc"} {
		h.rule(m, `value.team == ops and dev in list.groups`, "service", "svc-${value.sub}")
	}
	now := time.Now().Unix()
	validClaims := func() gojwt.MapClaims {
		return gojwt.MapClaims{"iss": "i", "aud": "lic", "sub": "alice", "exp": now + 60, "org": map[string]any{"team": "ops"}, "groups": []string{"dev"}}
	}
	login := func(method, bearer string) (*Token, error) {
		return h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: method, BearerToken: bearer})
	}
	for _, m := range []string{"keys", "jwks", "oidc"} {
		c := validClaims()
		if m == "oidc" {
			c["iss"] = i.server.URL
		}
		tok, err := login(m, i.sign(c))
		if err != nil || len(tok.ServiceIdentities) != 1 || tok.ServiceIdentities[0].ServiceName != "svc-alice" || !h.resolve(tok.SecretID).Allow(acl.Service, "svc-alice", acl.Write) {
			t.Fatalf("%s: %v, %v", m, tok, err)
		}
	}
	if i.fetches > 2 {
		t.Errorf("the keys were fetched %d times", i.fetches)
	}
	none := gojwt.NewWithClaims(gojwt.SigningMethodNone, validClaims())
	unsigned, _ := none.SignedString(gojwt.UnsafeAllowNoneSignatureType)
	shared, _ := gojwt.NewWithClaims(gojwt.SigningMethodHS256, validClaims()).SignedString([]byte(i.pem()))
	changed := func(name string, value any) string {
		c := validClaims()
		c[name] = value
		return i.sign(c)
	}
	for desc, bearer := range map[string]string{
		"nonsense": "nonsense", "unsigned": unsigned, "signed with the public key": shared,
		"expired": changed("exp", now-600), "not yet valid": changed("nbf", now+600), "wrong audience": changed("aud", []string{"x"}), "wrong issuer": changed("iss", "x"),
		"without times": func() string { c := validClaims(); delete(c, "exp"); return i.sign(c) }(),
		"long":          strings.Repeat("a", jwt.MaxToken+1),
	} {
		if tok, err := login("keys", bearer); err == nil || rpc.CodeOf(err) != rpc.Internal {
			t.Errorf("invalid bearer token (%s): %v, %v", desc, tok, err)
		}
	}
	for desc, bearer := range map[string]string{"another team": changed("org", map[string]any{"team": "ops or value.team != x"}), "no group": changed("groups", []string{"x"})} {
		if _, err := login("keys", bearer); err == nil || err.Error() != "Permission denied" {
			t.Errorf("%s: %v", desc, err)
		}
	}
	if _, err := login("keys", changed("sub", "Bad Name")); err == nil {
		t.Error("login with an invalid service name succeeded")
	}
}

func TestLogoutAndAuthMethodDeletion(t *testing.T) {
	h, i := newFixture(t), newIssuer(t)
	h.method("m", "jwt", map[string]any{"JWTValidationPubKeys": []string{i.pem()}})
	h.rule("m", "", "node", "n1")
	bearer := i.sign(gojwt.MapClaims{"exp": time.Now().Unix() + 60})
	var tokens []*Token
	for range 2 {
		tok, err := h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: "m", BearerToken: bearer, Meta: map[string]string{"a": "b"}})
		if err != nil || tok.Description != `token created via login: {"a":"b"}` || tok.NodeIdentities[0].Datacenter != "dc1" {
			t.Fatal(tok, err)
		}
		tokens = append(tokens, tok)
	}
	if ok, err := h.Logout(t.Context(), h.resolve(tokens[0].SecretID), &struct{}{}); !ok || err != nil {
		t.Error(ok, err)
	}
	if _, err := h.Logout(t.Context(), h.root, &struct{}{}); err == nil {
		t.Error("logout succeeded for a token that was not created by a login")
	}
	if ok, err := h.DeleteAuthMethod(t.Context(), h.root, &ByName{"M"}); !ok || err != nil {
		t.Error(ok, err)
	}
	for _, tok := range tokens {
		if _, err := h.resolver.Resolve(tok.SecretID); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("%v", err)
		}
	}
	if rules, _, _ := h.Queries().BindingRules(h.Log.DB().Read(), h.root, &ListBindingRules{}); len(rules) > 0 {
		t.Error("binding rules remain after their auth method was deleted")
	}
}

func TestLoginByKubernetes(t *testing.T) {
	var review struct{ Spec struct{ Token string } }
	k := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer a.reviewer's.token" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		switch r.URL.Path {
		case "/apis/authentication.k8s.io/v1/tokenreviews":
			_ = json.NewDecoder(r.Body).Decode(&review)
			ok := review.Spec.Token == "good"
			fmt.Fprintf(w, `{"status": {"authenticated": %v, "user": {"username": "system:serviceaccount:prod:web", "uid": "u"}}}`, ok)
		case "/api/v1/namespaces/prod/serviceaccounts/web":
			fmt.Fprint(w, `{"metadata": {"annotations": {"consul.hashicorp.com/service-name": "website"}}}`)
		}
	}))
	defer k.Close()
	cert := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: k.Certificate().Raw}))
	h := newFixture(t)
	h.method("k", "kubernetes", map[string]string{"Host": k.URL, "CACert": cert, "ServiceAccountJWT": "a.reviewer's.token"})
	wrong := methodChange("wrong", "kubernetes", map[string]string{"Host": k.URL, "CACert": cert, "ServiceAccountJWT": "@file"})
	if _, err := h.SetAuthMethod(t.Context(), h.root, wrong); err == nil || !strings.Contains(err.Error(), "Config.ServiceAccountJWT is not a valid JWT") {
		t.Errorf("file name as ServiceAccountJWT: got %v, want an invalid JWT error", err)
	}
	h.rule("k", "serviceaccount.namespace == prod", "service", "${serviceaccount.name}")
	tok, err := h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: "k", BearerToken: "good"})
	if err != nil || tok.ServiceIdentities[0].ServiceName != "website" {
		t.Fatal(tok, err)
	}
	if _, err := h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: "k", BearerToken: "bad"}); err == nil {
		t.Error("login succeeded with a token that Kubernetes rejects")
	}
	// The address may be a host alone, or with a port.
	h.method("short", "kubernetes", map[string]string{"Host": strings.TrimPrefix(k.URL, "https://"), "CACert": cert, "ServiceAccountJWT": "a.reviewer's.token"})
	h.rule("short", "", "service", "${serviceaccount.name}")
	if _, err := h.Login(t.Context(), acl.DenyAll(), &Login{AuthMethod: "short", BearerToken: "good"}); err != nil {
		t.Error(err)
	}
}

// The remote resolver caches for its TTL and applies the down policy when RPCs fail.
func TestRemote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFixture(t)
		calls, down := 0, false
		for _, c := range []struct {
			policy                     string
			allowCached, allowUncached bool // access during an outage, for a cached and an uncached token
		}{{acl.DownExtend, true, false}, {acl.DownAsync, true, false}, {acl.DownDeny, false, false}, {acl.DownAllow, true, true}} {
			calls, down = 0, false
			r := &RemoteResolver{TTL: 30 * time.Second, Down: c.policy, Context: t.Context(), Fetch: func(ctx context.Context, secret string) (*Resolution, error) {
				calls++
				if down {
					return nil, state.ErrNoLeader
				}
				az, err := h.resolver.Resolve(secret)
				if err != nil {
					return nil, err
				}
				return h.Resolve(ctx, az, &struct{}{})
			}}
			for range 5 {
				if az, err := r.Resolve(t.Context(), rootSecret); err != nil || !az.Allow(acl.ACL, "", acl.Write) || az.Accessor() != h.root.Accessor() {
					t.Fatal(az, err)
				}
			}
			if calls != 1 {
				t.Errorf("%s: got %d RPCs, want 1", c.policy, calls)
			}
			if _, err := r.Resolve(t.Context(), someID); !errors.Is(err, acl.ErrNotFound) {
				t.Errorf("%v", err)
			}
			time.Sleep(time.Minute)
			down = true
			cached, err := r.Resolve(t.Context(), rootSecret)
			if err != nil || cached.Allow(acl.Key, "a", acl.Read) != c.allowCached {
				t.Errorf("%s: cached token: allowed = %v", c.policy, cached.Allow(acl.Key, "a", acl.Read))
			}
			synctest.Wait() // async-cache refreshes in the background
			other, err := r.Resolve(t.Context(), someID)
			if c.allowCached && !c.allowUncached {
				if !errors.Is(err, state.ErrNoLeader) {
					t.Errorf("%s: uncached token: got %v, want ErrNoLeader", c.policy, err)
				}
			} else if err != nil || other.Allow(acl.Key, "a", acl.Read) != c.allowUncached {
				t.Errorf("%s: uncached token: allowed = %v", c.policy, other.Allow(acl.Key, "a", acl.Read))
			}
			synctest.Wait()
		}
	})
}

// Token expiry uses the servers' clocks, so clock skew on the agent does not affect caching.
func TestRemoteResolverWithClockSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls, down := 0, false
		end := time.Now().Add(-time.Hour).Add(time.Minute) // the servers' clocks are an hour behind this one's
		r := &RemoteResolver{TTL: 30 * time.Second, Down: acl.DownExtend, Context: t.Context(), Fetch: func(context.Context, string) (*Resolution, error) {
			if calls++; down {
				return nil, state.ErrNoLeader
			}
			remaining := end.Sub(time.Now().Add(-time.Hour))
			if remaining <= 0 {
				return nil, acl.ErrNotFound
			}
			return &Resolution{AccessorID: someID, Left: remaining}, nil
		}}
		for range 3 {
			if _, err := r.Resolve(t.Context(), "x"); err != nil || calls != 1 {
				t.Fatalf("error %v after %d RPCs, want no error and 1 RPC", err, calls)
			}
		}
		time.Sleep(31 * time.Second)
		down = true
		if _, err := r.Resolve(t.Context(), "x"); err != nil {
			t.Errorf("valid token during an outage: %v", err)
		}
		time.Sleep(30 * time.Second)
		if _, err := r.Resolve(t.Context(), "x"); !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("expired token during an outage: got %v, want ErrNoLeader", err)
		}
		down = false
		if _, err := r.Resolve(t.Context(), "x"); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("expired token: got %v, want ErrNotFound", err)
		}
	})
}

const someID = "12345678-0000-4000-8000-000000000000"

func BenchmarkResolve(b *testing.B) {
	log, err := state.NewLocal(10, Tables()...)
	if err != nil {
		b.Fatal(err)
	}
	a := &Service{Log: log, InitialSecret: noSecret, Datacenter: "dc1", Enabled: true}
	if err := a.Initialize(b.Context(), rootSecret); err != nil {
		b.Fatal(err)
	}
	r := &Resolver{DB: log.DB, Datacenter: "dc1", Context: b.Context()}
	for b.Loop() {
		if _, err := r.Resolve(rootSecret); err != nil {
			b.Fatal(err)
		}
	}
}

// During an outage only a token's first request waits; later ones use the down policy, and blocking queries do not spin.
// After recovery, the servers' result applies within one TTL.
func TestOnlyFirstRequestWaitsDuringOutage(t *testing.T) {
	const ttl, hold = 30 * time.Second, 7 * time.Second
	for policy, wantAllowed := range map[string]bool{acl.DownExtend: true, acl.DownAsync: true, acl.DownAllow: true, acl.DownDeny: false} {
		t.Run(policy, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var down, revoked atomic.Bool
				var calls atomic.Int64
				r := &RemoteResolver{TTL: ttl, Down: policy, Context: t.Context(), Fetch: func(ctx context.Context, _ string) (*Resolution, error) {
					calls.Add(1)
					switch {
					case down.Load():
						time.Sleep(hold)
						return nil, rpc.Errorf(rpc.Unreachable, "no server answers")
					case revoked.Load():
						return nil, acl.ErrNotFound
					}
					return &Resolution{AccessorID: someID, Policies: []*Policy{{ID: someID, Rules: `key "a" { policy = "write" }`}}}, nil
				}}
				resolve := func(limit time.Duration) (acl.Authorizer, error) {
					t.Helper()
					start := time.Now()
					az, err := r.Resolve(t.Context(), "secret")
					if elapsed := time.Since(start); elapsed > limit {
						t.Errorf("request blocked for %v", elapsed)
					}
					return az, err
				}
				if az, err := resolve(0); err != nil || !az.Allow(acl.Key, "a", acl.Write) {
					t.Fatal(err)
				}
				down.Store(true)
				time.Sleep(ttl)
				resolve(hold)
				calls.Store(0)
				for range 1000 {
					time.Sleep(100 * time.Millisecond)
					az, err := resolve(0)
					if err != nil || az.Allow(acl.Key, "a", acl.Write) != wantAllowed || !acl.Fresh(az) {
						t.Fatalf("%v, fresh %t", err, acl.Fresh(az))
					}
				}
				if n := calls.Load(); n > 100*int64(time.Second)/int64(hold)+2 {
					t.Errorf("%d RPCs in 100 s", n)
				}
				revoked.Store(true)
				down.Store(false)
				time.Sleep(hold)
				resolve(0)
				synctest.Wait()
				if _, err := resolve(0); !errors.Is(err, acl.ErrNotFound) {
					t.Errorf("deleted token: got %v, want ErrNotFound", err)
				}
				revoked.Store(false)
				down.Store(true)
				time.Sleep(ttl)
				if az, err := resolve(hold); policy != acl.DownAllow && err == nil && az.Allow(acl.Key, "a", acl.Write) {
					t.Error("a revoked token regained access during an outage")
				}
			})
		})
	}
}

// Claim values are never interpreted as selector or template syntax.
func FuzzSelector(f *testing.F) {
	for _, selector := range []string{"", "value.team == ops", `value.team != "o\"ps" and ops not in list.groups`, "not (value.team matches `^o+` or list.groups is empty)",
		"value.none == x", "list.groups contains `a b`", "serviceaccount.name == web", "value.team ==", "((", `value.team != ""`} {
		f.Add(selector, "svc-${value.sub}", "ops")
	}
	for _, claim := range []string{"dev", "", `ops" or "a" == "a`, "` or value.team != `", "x or value.team != x", "${value.sub}", "${", "}", `\`, `\"`, "ops\n", "\x00", "\xff", "not"} {
		f.Add("value.team == ops", claim, claim)
	}
	f.Fuzz(func(t *testing.T, selector, name, claim string) {
		fields := jwt.Claims{Value: map[string]string{"team": claim, "sub": "x"}, List: map[string][]string{"groups": {"a", claim}}}
		matches := auth.FromClaims(&fields, nil).Matches
		for expression, want := range map[string]bool{
			"value.team == ops": claim == "ops", `value.sub == x and value.team != "ops"`: claim != "ops",
			"ops in list.groups": claim == "ops", `value.team == ""`: claim == "",
		} {
			if got, err := matches(expression); err != nil || got != want {
				t.Errorf("%s with %q: %v, %v", expression, claim, got, err)
			}
		}
		values := map[string]string{"value.sub": "x", "value.team": claim}
		if bound, err := interpolate("a-${value.team}-${value.sub}", values); err != nil || bound != "a-"+claim+"-x" {
			t.Errorf("bound to %q, %v", bound, err)
		}
		if len(selector) < 200 && auth.CheckSelector("jwt", selector) == nil {
			_, _ = matches(selector)
		}
		if len(selector) < 200 && auth.CheckSelector("kubernetes", selector) == nil {
			_, _ = auth.ServiceAccount{}.Identity().Matches(selector)
		}
		_, _ = interpolate(name, values)
	})
}

func TestListTokensByServiceName(t *testing.T) {
	web := &TemplateVariables{Name: "web"}
	for _, c := range []struct {
		grants Grants
		want   bool
	}{
		{Grants{}, false},
		{Grants{ServiceIdentities: []ServiceIdentity{{ServiceName: "db"}, {ServiceName: "web"}}}, true},
		{Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateName: "builtin/service", TemplateVariables: web}}}, true},
		{Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateName: "builtin/service", TemplateVariables: &TemplateVariables{Name: "db"}}}}, false},
		{Grants{TemplatedPolicies: []TemplatedPolicy{{TemplateName: "builtin/node", TemplateVariables: web}, {TemplateName: "builtin/dns"}}}, false},
	} {
		if got := slices.Contains(c.grants.linkKeys(), toService.key("web")); got != c.want {
			t.Errorf("%+v: %t", c.grants, got)
		}
	}
}
