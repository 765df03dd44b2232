// Package jwt validates JSON Web Tokens (signature, validity period, issuer, audience and claim assertions) and implements the OIDC
// authorization code flow. Keys come from the configuration, a JWKS URL or OIDC discovery.
package jwt

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/foundation/duration"
)

// Config determines which tokens are accepted. Its JSON matches the Config of an auth method. Exactly one of JWTValidationPubKeys,
// JWKSURL and OIDCDiscoveryURL must be set. The CACert fields are PEM bundles; "" means the system roots.
type Config struct {
	JWTValidationPubKeys []string // PEM public keys or certificates
	JWKSURL              string
	JWKSCACert           string
	OIDCDiscoveryURL     string // the issuer's URL
	OIDCDiscoveryCACert  string
	BoundIssuer          string            // "" means OIDCDiscoveryURL if that is set, or else any issuer
	BoundAudiences       []string          // the token must name one of these; see ErrUnboundAudience
	JWTSupportedAlgs     []string          // empty means all asymmetric algorithms
	ExpirationLeeway     Duration          // lifetime of a token without exp; default 150 s
	NotBeforeLeeway      Duration          // how long before exp a token without nbf and iat is valid; default 150 s
	ClockSkewLeeway      Duration          // tolerated clock skew; default 60 s
	ClaimMappings        map[string]string // claim name or JSON pointer to name in expressions
	ListClaimMappings    map[string]string // the same for list claims
	Assertions           []string          `json:"-"` // all must hold, such as value.node == "${node}"
}

// A Duration is a duration string or a number of nanoseconds in JSON. As a leeway, 0 selects the default and a negative value
// disables it.
type Duration time.Duration

// UnmarshalJSON implements json.Unmarshaler.
func (l *Duration) UnmarshalJSON(b []byte) error {
	var text string
	if json.Unmarshal(b, &text) != nil {
		return json.Unmarshal(b, (*int64)(l))
	}
	if text == "" {
		return nil
	}
	d, err := duration.Parse(text)
	*l = Duration(d)
	return err
}

func (l Duration) orDefault(fallback time.Duration) time.Duration {
	switch {
	case l < 0:
		return 0
	case l == 0:
		return fallback
	}
	return time.Duration(l)
}

// A ConfigError names an invalid field of a Config.
type ConfigError struct{ Field, Reason string }

func (e *ConfigError) Error() string { return e.Reason }

func configErrorf(field, format string, args ...any) error {
	return &ConfigError{field, fmt.Sprintf(format, args...)}
}

// ErrSources rejects a Config that does not have exactly one key source.
var ErrSources error = &ConfigError{"JWTValidationPubKeys", "exactly one of 'JWTValidationPubKeys', 'JWKSURL', or 'OIDCDiscoveryURL' must be set"}

// ErrUnboundAudience rejects a token that names an audience when BoundAudiences is empty (RFC 7519, section 4.1.3). As in
// Consul, the check does not apply with OIDCDiscoveryURL.
var ErrUnboundAudience = errors.New("audience claim found in JWT but no audiences are bound")

// Claims are the scalar and list claims of a token under their mapped names.
type Claims struct {
	Value map[string]string   `bexpr:"value"`
	List  map[string][]string `bexpr:"list"`
}

// A Checker validates tokens. It is safe for concurrent use.
type Checker struct {
	config     Config
	staticKeys []crypto.PublicKey // from JWTValidationPubKeys
	remote     *remote            // nil with static keys
	assertions []*assertion
	parser     *jwt.Parser
	log        *slog.Logger
}

// MaxToken is the size limit of a token in bytes.
const MaxToken = 64 << 10

// algorithms lists the supported signing algorithms, which are all asymmetric.
var algorithms = []string{"RS256", "RS384", "RS512", "ES256", "ES384", "ES512", "PS256", "PS384", "PS512", "EdDSA"}

// New returns a Checker without contacting the issuer: remote keys are fetched through keys on first use. Its errors are
// ConfigErrors.
func New(c Config, keys Keys) (*Checker, error) {
	k := &Checker{config: c, log: keys.logger()}
	allowed := c.JWTSupportedAlgs
	if len(allowed) == 0 {
		allowed = algorithms
	}
	for _, a := range allowed {
		if !slices.Contains(algorithms, a) {
			return nil, configErrorf("JWTSupportedAlgs", "unsupported signing algorithm %q in 'JWTSupportedAlgs': allowed are %s", a, strings.Join(algorithms, ", "))
		}
	}
	k.parser = jwt.NewParser(jwt.WithValidMethods(allowed), jwt.WithJSONNumber(), jwt.WithoutClaimsValidation())
	for field, m := range map[string]map[string]string{"ClaimMappings": c.ClaimMappings, "ListClaimMappings": c.ListClaimMappings} {
		if err := uniqueTargets(field, m); err != nil {
			return nil, err
		}
	}
	for i, text := range c.Assertions {
		a, err := parseAssertion(text)
		if err != nil {
			return nil, configErrorf("Assertions", "assertion %d: %s", i+1, err)
		}
		k.assertions = append(k.assertions, a)
	}
	return k, k.initKeys(keys)
}

// initKeys parses the static keys or selects the JWKS source.
func (k *Checker) initKeys(keys Keys) error {
	c := &k.config
	if (len(c.JWTValidationPubKeys) > 0) == (c.JWKSURL != "" || c.OIDCDiscoveryURL != "") || c.JWKSURL != "" && c.OIDCDiscoveryURL != "" {
		return ErrSources
	}
	for i, text := range c.JWTValidationPubKeys {
		key, err := parseKey(text)
		if err != nil {
			return configErrorf("JWTValidationPubKeys", "error parsing public key JWTValidationPubKeys[%d]: %s", i, err)
		}
		k.staticKeys = append(k.staticKeys, key)
	}
	if len(k.staticKeys) > 0 {
		return nil
	}
	source, err := newKeySource(c)
	if err == nil {
		k.remote = keys.remoteFor(source)
	}
	return err
}

// Check validates a token, evaluates the assertions with the given parameter values and returns the mapped claims. It may block
// while keys are fetched.
func (k *Checker) Check(ctx context.Context, token string, parameters map[string]string) (*Claims, error) {
	claims, err := k.verify(ctx, token)
	if err != nil {
		return nil, err
	}
	return k.mapAndAssert(claims, parameters)
}

// verify checks a token's signature, validity period, issuer and audience, and returns all its claims.
func (k *Checker) verify(ctx context.Context, token string) (map[string]any, error) {
	if len(token) > MaxToken {
		return nil, fmt.Errorf("the token is longer than %d bytes", MaxToken)
	}
	token = strings.TrimSpace(token)
	claims, unknownKey, err := k.checkSignature(token)
	if unknownKey && k.remote != nil { // the issuer may have rotated its keys, even under the same key ID
		if err := k.remote.refresh(ctx); err != nil {
			return nil, err
		}
		claims, _, err = k.checkSignature(token)
	}
	if err != nil {
		return nil, err
	}
	if err := k.checkTimes(claims, time.Now()); err != nil {
		return nil, err
	}
	return claims, k.checkIssuerAndAudience(claims)
}

// mapAndAssert returns the mapped claims if they satisfy all assertions.
func (k *Checker) mapAndAssert(claims map[string]any, parameters map[string]string) (*Claims, error) {
	mapped, err := k.mapClaims(claims)
	if err != nil {
		return nil, err
	}
	for i, a := range k.assertions {
		if err := a.check(mapped, parameters); err != nil {
			return nil, fmt.Errorf("claim assertion %d: %w", i+1, err)
		}
	}
	return mapped, nil
}

// checkSignature verifies a token with the configured or cached keys. If it is well-formed and none of them signed it,
// unknownKey is true.
func (k *Checker) checkSignature(token string) (claims jwt.MapClaims, unknownKey bool, err error) {
	claims = jwt.MapClaims{}
	var wellFormed, weakKey bool
	_, err = k.parser.ParseWithClaims(token, claims, func(t *jwt.Token) (any, error) {
		if _, critical := t.Header["crit"]; critical { // listed extensions must be understood: RFC 7515, section 4.1.11
			return nil, errors.New("the token has unsupported critical extensions (crit)")
		}
		wellFormed = true
		var set jwt.VerificationKeySet
		for _, key := range k.keysFor(t) {
			if supportsAlgorithm(t.Method.Alg(), key) {
				set.Keys, weakKey = append(set.Keys, key), weakKey || weak(key)
			}
		}
		if len(set.Keys) == 0 {
			return nil, fmt.Errorf("no known key for the algorithm %s", t.Method.Alg())
		}
		return set, nil
	})
	if err == nil && weakKey {
		k.log.Warn("JWT validation key has fewer than 2048 bits: rotate it", "issuer", claims["iss"])
	}
	return claims, wellFormed && err != nil, err
}

// keysFor returns the keys that may have signed a token.
func (k *Checker) keysFor(t *jwt.Token) []crypto.PublicKey {
	if k.remote == nil {
		return k.staticKeys
	}
	id, _ := t.Header["kid"].(string)
	return k.remote.cached().matching(id)
}

const (
	defaultLeeway = 150 * time.Second
	defaultSkew   = time.Minute
)

// checkTimes returns an error unless the token is valid at now. It derives a missing exp or nbf from the other claims and the
// leeways.
func (k *Checker) checkTimes(claims map[string]any, now time.Time) error {
	var times [3]time.Time
	for i, name := range []string{"iat", "nbf", "exp"} {
		var err error
		if times[i], err = claimTime(claims[name]); err != nil {
			return fmt.Errorf("claim %q: %w", name, err)
		}
	}
	issued, notBefore, expiry := times[0], times[1], times[2]
	if issued.IsZero() && notBefore.IsZero() && expiry.IsZero() {
		return errors.New("no issue time, notBefore, or expiration time encoded in token")
	}
	if expiry.IsZero() {
		expiry = issued
		if notBefore.After(issued) {
			expiry = notBefore
		}
		expiry = expiry.Add(k.config.ExpirationLeeway.orDefault(defaultLeeway))
	}
	if notBefore.IsZero() {
		if notBefore = issued; notBefore.IsZero() {
			notBefore = expiry.Add(-k.config.NotBeforeLeeway.orDefault(defaultLeeway))
		}
	}
	skew := k.config.ClockSkewLeeway.orDefault(defaultSkew)
	switch {
	case now.After(expiry.Add(skew)):
		return errors.New("token is expired")
	case now.Add(skew).Before(notBefore):
		return errors.New("token is not yet valid (notBefore)")
	case now.Add(skew).Before(issued):
		return errors.New("token was issued in the future")
	}
	return nil
}

func (k *Checker) checkIssuerAndAudience(claims map[string]any) error {
	c := &k.config
	want := c.BoundIssuer
	if want == "" {
		want = c.OIDCDiscoveryURL
	}
	if issuer, _ := claims["iss"].(string); want != "" && issuer != want {
		return errors.New("invalid issuer (iss) claim")
	}
	if len(c.BoundAudiences) == 0 {
		list, isList := claims["aud"].([]any)
		if c.OIDCDiscoveryURL == "" && claims["aud"] != nil && (!isList || len(list) > 0) {
			return ErrUnboundAudience
		}
		return nil
	}
	for _, audience := range claimStrings(claims["aud"]) {
		if slices.Contains(c.BoundAudiences, audience) {
			return nil
		}
	}
	return errors.New("invalid audience (aud) claim")
}
