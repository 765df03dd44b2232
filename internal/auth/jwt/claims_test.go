package jwt

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func newKey(t testing.TB) (*ecdsa.PrivateKey, string) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	return key, string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

// validClaims returns claims that testConfig accepts.
func validClaims() jwt.MapClaims {
	return jwt.MapClaims{"iss": "me", "aud": []string{"other", "cluster"}, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(), "sub": "n1", "groups": []string{"agents", "n1"}, "deep": map[string]any{"a/b": "x"}}
}

func testConfig(keys ...string) Config {
	return Config{JWTValidationPubKeys: keys, BoundIssuer: "me", BoundAudiences: []string{"cluster"}, JWTSupportedAlgs: []string{"ES256"},
		ClaimMappings: map[string]string{"sub": "node", "/deep/a~1b": "deep"}, ListClaimMappings: map[string]string{"groups": "groups"},
		Assertions: []string{`value.node == "${node}"`, `"agents" in list.groups and "${node}" in list.groups`, `value.deep == x`}}
}

func signed(t testing.TB, method jwt.SigningMethod, key any, c jwt.MapClaims) string {
	t.Helper()
	text, err := jwt.NewWithClaims(method, c).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// flipSignatureBit changes the decoded signature. Overwriting its text with a constant would sometimes leave the same bytes.
func flipSignatureBit(t testing.TB, token string) string {
	t.Helper()
	start := strings.LastIndex(token, ".") + 1
	signature, err := base64.RawURLEncoding.DecodeString(token[start:])
	if err != nil {
		t.Fatal(err)
	}
	signature[len(signature)-1] ^= 1
	return token[:start] + base64.RawURLEncoding.EncodeToString(signature)
}

func TestCheck(t *testing.T) {
	key, public := newKey(t)
	other, _ := newKey(t)
	k, err := New(testConfig(public), Keys{})
	if err != nil {
		t.Fatal(err)
	}
	with := func(change func(jwt.MapClaims)) string {
		c := validClaims()
		change(c)
		return signed(t, jwt.SigningMethodES256, key, c)
	}
	good := with(func(jwt.MapClaims) {})
	node := map[string]string{"node": "n1"}
	extended := jwt.NewWithClaims(jwt.SigningMethodES256, validClaims())
	extended.Header["crit"] = []string{"b64"}
	critical, err := extended.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k.Check(t.Context(), good, node); err != nil {
		t.Fatal(err)
	}
	for name, token := range map[string]string{
		"another key":         signed(t, jwt.SigningMethodES256, other, validClaims()),
		"no signature":        signed(t, jwt.SigningMethodNone, jwt.UnsafeAllowNoneSignatureType, validClaims()),
		"the key as a secret": signed(t, jwt.SigningMethodHS256, []byte(public), validClaims()),
		"expired":             with(func(c jwt.MapClaims) { c["exp"] = time.Now().Add(-2 * time.Minute).Unix() }),
		"without times":       with(func(c jwt.MapClaims) { delete(c, "exp"); delete(c, "iat") }),
		"future nbf":          with(func(c jwt.MapClaims) { c["nbf"] = time.Now().Add(time.Hour).Unix() }),
		"future iat":          with(func(c jwt.MapClaims) { c["iat"] = time.Now().Add(time.Hour).Unix() }),
		"another issuer":      with(func(c jwt.MapClaims) { c["iss"] = "you" }),
		"another audience":    with(func(c jwt.MapClaims) { c["aud"] = "elsewhere" }),
		"no group":            with(func(c jwt.MapClaims) { delete(c, "groups") }),
		"critical extensions": critical,
		"non-numeric time":    with(func(c jwt.MapClaims) { c["exp"] = "tomorrow" }),
		"negative time":       with(func(c jwt.MapClaims) { c["nbf"] = -1 }),
		"another group":       with(func(c jwt.MapClaims) { c["groups"] = []string{"n1"} }),
		"no node":             with(func(c jwt.MapClaims) { delete(c, "sub") }),
		"non-scalar node":     with(func(c jwt.MapClaims) { c["sub"] = map[string]any{"a": "b"} }),
		"tampered":            flipSignatureBit(t, good),
		"truncated":           good[:20],
		"empty":               "",
		"too long":            strings.Repeat("x", MaxToken+1),
	} {
		if _, err := k.Check(t.Context(), token, node); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	if _, err := k.Check(t.Context(), good, map[string]string{"node": "n2"}); err == nil {
		t.Error("a token for n1 is accepted for n2")
	}
}

// Parameter and claim values are never interpreted as expression syntax.
func FuzzParameters(f *testing.F) {
	key, public := newKey(f)
	k, err := New(testConfig(public), Keys{})
	if err != nil {
		f.Fatal(err)
	}
	for _, text := range []string{`n2`, `n1" or "a" == "a`, `" or value.node != "`, `${node}`, `n1`, "`", `\`, `f0`, `" or fact.f0 == "no`} {
		f.Add(text, text)
	}
	f.Fuzz(func(t *testing.T, claim, node string) {
		c := validClaims()
		c["sub"], c["groups"] = claim, []string{"agents", claim}
		text, err := json.Marshal(claim)
		if err != nil {
			return
		}
		var roundTripped string
		if json.Unmarshal(text, &roundTripped) != nil {
			return
		}
		_, err = k.Check(t.Context(), signed(t, jwt.SigningMethodES256, key, c), map[string]string{"node": node})
		if (err == nil) != (roundTripped == node) {
			t.Errorf("claim %q, node %q: %v", claim, node, err)
		}
	})
}

func TestInvalidConfig(t *testing.T) {
	_, public := newKey(t)
	small := &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), 511), E: 65537}
	weak := string(pem.EncodeToMemory(&pem.Block{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(small)}))
	for _, tc := range []struct {
		field, reason string
		change        func(*Config)
	}{
		{"Assertions", "assertion 1", func(c *Config) { c.Assertions = []string{`value.node == "a${node}"`} }},
		{"Assertions", "assertion 2", func(c *Config) { c.Assertions = []string{`value.node == "${node}"`, `value.node ==`} }},
		{"Assertions", `unknown parameter "root"`, func(c *Config) { c.Assertions = []string{`value.node == "${root}"`} }},
		{"JWTSupportedAlgs", "HS256", func(c *Config) { c.JWTSupportedAlgs = []string{"HS256"} }},
		{"JWTValidationPubKeys", "exactly one of", func(c *Config) { c.JWKSURL = "https://x" }},
		{"JWTValidationPubKeys", "exactly one of", func(c *Config) { c.JWTValidationPubKeys, c.JWKSURL, c.OIDCDiscoveryURL = nil, "https://x", "https://x" }},
		{"JWTValidationPubKeys", "exactly one of", func(c *Config) { c.JWTValidationPubKeys = nil }},
		{"JWTValidationPubKeys", "JWTValidationPubKeys[1]: data", func(c *Config) { c.JWTValidationPubKeys = []string{public, "x"} }},
		{"JWTValidationPubKeys", "1024", func(c *Config) { c.JWTValidationPubKeys = []string{weak} }},
		{"JWKSURL", "https://", func(c *Config) { c.JWTValidationPubKeys, c.JWKSURL = nil, "file:///etc/passwd" }},
		{"JWKSCACert", "PEM", func(c *Config) { c.JWTValidationPubKeys, c.JWKSURL, c.JWKSCACert = nil, "https://x", "x" }},
		{"OIDCDiscoveryURL", "https://", func(c *Config) { c.JWTValidationPubKeys, c.OIDCDiscoveryURL = nil, "x" }},
		{"OIDCDiscoveryCACert", "PEM", func(c *Config) {
			c.JWTValidationPubKeys, c.OIDCDiscoveryURL, c.OIDCDiscoveryCACert = nil, "https://x", "x"
		}},
		{"ClaimMappings", `"a"`, func(c *Config) { c.ClaimMappings = map[string]string{"x": "a", "y": "a"} }},
		{"ListClaimMappings", `""`, func(c *Config) { c.ListClaimMappings = map[string]string{"x": ""} }},
	} {
		c := testConfig(public)
		tc.change(&c)
		_, err := New(c, Keys{})
		var configErr *ConfigError
		if !errors.As(err, &configErr) || configErr.Field != tc.field || !strings.Contains(configErr.Reason, tc.reason) {
			t.Errorf("%s, %s: %v", tc.field, tc.reason, err)
		}
	}
}

// Leeways apply to the time claims that are present and stand in for those that are missing.
func TestLeeways(t *testing.T) {
	const none = Duration(-1)
	now := time.Unix(1_700_000_000, 0)
	at := func(offset int) json.Number { return json.Number(fmt.Sprint(now.Unix() + int64(offset))) }
	for _, c := range []struct {
		name                        string
		expiration, notBefore, skew Duration
		claims                      map[string]any
		valid                       bool
	}{
		{"no time claims", 0, 0, 0, map[string]any{}, false},
		{"only a zero exp", 0, 0, 0, map[string]any{"exp": json.Number("0")}, false},
		{"expired, within the skew", 0, 0, 0, map[string]any{"exp": at(-59)}, true},
		{"expired, beyond the skew", 0, 0, 0, map[string]any{"exp": at(-61)}, false},
		{"expired, within a custom skew", 0, 0, Duration(5 * time.Minute), map[string]any{"exp": at(-299)}, true},
		{"just expired, without skew", 0, 0, none, map[string]any{"exp": at(-1)}, false},
		{"future nbf, within the skew", 0, 0, 0, map[string]any{"nbf": at(59), "exp": at(600)}, true},
		{"future nbf, beyond the skew", 0, 0, 0, map[string]any{"nbf": at(61), "exp": at(600)}, false},
		{"future iat", 0, 0, 0, map[string]any{"iat": at(61), "nbf": at(-5), "exp": at(600)}, false},
		{"no exp, recent iat", 0, 0, none, map[string]any{"iat": at(-149)}, true},
		{"no exp, old iat", 0, 0, none, map[string]any{"iat": at(-151)}, false},
		{"no exp, recent nbf", 0, 0, none, map[string]any{"iat": at(-1000), "nbf": at(-149)}, true},
		{"no exp, with a leeway", Duration(10 * time.Minute), 0, none, map[string]any{"iat": at(-599)}, true},
		{"no exp, without leeway", none, 0, none, map[string]any{"iat": at(-1)}, false},
		{"only exp, near", 0, 0, none, map[string]any{"exp": at(149)}, true},
		{"only exp, far", 0, 0, none, map[string]any{"exp": at(151)}, false},
		{"only exp, with a leeway", 0, Duration(time.Hour), none, map[string]any{"exp": at(3599)}, true},
		{"only exp, without leeway", 0, none, none, map[string]any{"exp": at(1)}, false},
		{"nbf of zero means unset", 0, 0, none, map[string]any{"exp": at(100), "nbf": json.Number("0")}, true},
	} {
		k := &Checker{config: Config{ExpirationLeeway: c.expiration, NotBeforeLeeway: c.notBefore, ClockSkewLeeway: c.skew}}
		if err := k.checkTimes(c.claims, now); (err == nil) != c.valid {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// Claims are selected by name or JSON pointer, and converted to strings without loss.
func TestMappings(t *testing.T) {
	key, public := newKey(t)
	k, err := New(Config{JWTValidationPubKeys: []string{public}, ClaimMappings: map[string]string{"id": "id", "/a/b~1c/1": "deep", "ok": "ok", "none": "none"},
		ListClaimMappings: map[string]string{"/a/list": "list", "one": "one"}}, Keys{})
	if err != nil {
		t.Fatal(err)
	}
	text := signed(t, jwt.SigningMethodES256, key, jwt.MapClaims{"exp": time.Now().Add(time.Minute).Unix(), "id": json.Number("9007199254740993"), "ok": true,
		"a": map[string]any{"b/c": []any{"no", 1.5}, "list": []any{"x", 2, map[string]any{}}}, "one": "y"})
	got, err := k.Check(t.Context(), text, nil)
	want := &Claims{map[string]string{"id": "9007199254740993", "deep": "1.5", "ok": "true"}, map[string][]string{"list": {"x", "2"}, "one": {"y"}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v, %v", got, err)
	}
}

// No input makes the checker panic, and only tokens signed with the key and an allowed algorithm are accepted.
func FuzzJWT(f *testing.F) {
	key, public := newKey(f)
	k, err := New(testConfig(public), Keys{})
	if err != nil {
		f.Fatal(err)
	}
	good, err := json.Marshal(validClaims())
	if err != nil {
		f.Fatal(err)
	}
	for _, header := range []string{`{"alg":"ES256"}`, `{"alg":"none"}`, `{"alg":"HS256"}`, `{"alg":"ES256","crit":["exp"]}`, `{"alg":"es256"}`, `{"alg":["ES256"]}`, `{"alg":"ES256","kid":{}}`, `{}`, `x`} {
		f.Add([]byte(header), good, []byte{}, true)
		f.Add([]byte(header), good, []byte("signature"), false)
	}
	for _, claims := range []string{`{"exp":1e999}`, `{"exp":-1}`, `{"exp":"x","aud":{}}`, `{"groups":[[[]]],"sub":[],"exp":99999999999}`, `null`, `[]`, `{"deep":[{"a/b":{}}],"exp":9e18}`} {
		f.Add([]byte(`{"alg":"ES256"}`), []byte(claims), []byte{}, true)
	}
	encode := base64.RawURLEncoding.EncodeToString
	f.Fuzz(func(t *testing.T, header, claims, signature []byte, sign bool) {
		text := encode(header) + "." + encode(claims)
		if sign {
			if signature, err = jwt.SigningMethodES256.Sign(text, key); err != nil {
				t.Fatal(err)
			}
		}
		mapped, err := k.Check(t.Context(), text+"."+encode(signature), map[string]string{"node": "n1"})
		if err == nil && (jwt.SigningMethodES256.Verify(text, signature, key.Public()) != nil || mapped.Value["node"] != "n1") {
			t.Errorf("accepted: header %q, claims %q, signature %x", header, claims, signature)
		}
		if _, err := k.Check(t.Context(), string(header)+"."+string(claims)+"."+string(signature), nil); err == nil {
			t.Errorf("accepted without base64 encoding: %q", header)
		}
	})
}

// A JWKS is fetched on first use and again for an unknown key. Unsupported key types are skipped.
func TestRemoteJWKS(t *testing.T) {
	encode := base64.RawURLEncoding.EncodeToString
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	ecKey, _ := newKey(t)
	point, err := ecKey.PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	fetches := 0
	var server *httptest.Server
	server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/.well-known/openid-configuration" {
			fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %q}`, server.URL, server.URL+"/keys")
			return
		}
		fetches++
		fmt.Fprintf(w, `{"keys": [{"kty": "oct", "kid": "x"}, {"kty": "RSA", "kid": "r", "use": "sig", "n": %q, "e": "AQAB"}, {"kty": "EC", "kid": "e", "crv": "P-256", "x": %q, "y": %q}]}`,
			encode(rsaKey.N.Bytes()), encode(point[1:33]), encode(point[33:]))
	}))
	defer server.Close()
	for _, discover := range []bool{false, true} {
		c := testConfig()
		c.JWTSupportedAlgs, c.Assertions = []string{"RS256", "ES256"}, nil
		if c.JWKSURL = server.URL + "/keys"; discover {
			c.JWKSURL, c.OIDCDiscoveryURL, c.BoundIssuer = "", server.URL, "me"
		}
		k, err := New(c, Keys{})
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range []string{"r", "", "e", "unknown"} {
			ok := id == "r" || id == ""
			token := jwt.NewWithClaims(jwt.SigningMethodRS256, validClaims())
			if id != "" {
				token.Header["kid"] = id
			}
			text, err := token.SignedString(rsaKey)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := k.Check(t.Context(), text, nil); (err == nil) != ok {
				t.Errorf("kid %q: %v", id, err)
			}
		}
		if _, err := k.Check(t.Context(), signed(t, jwt.SigningMethodES256, ecKey, validClaims()), nil); err != nil {
			t.Error(err)
		}
	}
	if fetches != 6 { // per checker: the first token, and the two that no cached key verifies
		t.Errorf("%d fetches", fetches)
	}
}
