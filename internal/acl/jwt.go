package acl

import (
	"context"
	"errors"
	"fmt"

	"lictor/internal/auth/jwt"
)

// jwtConfig is the configuration of an auth method of type jwt.
type jwtConfig struct {
	jwt.Config
	// Those of the type oidc, which clients send empty for the type jwt. Tokens and claims are never logged, verbose or not.
	OIDCClientID, OIDCClientSecret                 string
	OIDCScopes, OIDCACRValues, AllowedRedirectURIs []string
	VerboseOIDCLogging                             bool
}

// A jwtVerifier checks signed tokens.
type jwtVerifier struct {
	checker *jwt.Checker
	mapped  map[string]string // claims with one value
}

func newJWT(text Document, keys jwt.Keys) (verifier, error) {
	var c jwtConfig
	if err := readConfig(text, &c); err != nil {
		return nil, err
	}
	if c.OIDCClientID != "" || c.OIDCClientSecret != "" || len(c.OIDCScopes)+len(c.OIDCACRValues)+len(c.AllowedRedirectURIs) > 0 {
		return nil, refuse(`Invalid Auth Method: 'OIDCClientID', 'OIDCClientSecret', 'OIDCScopes', 'OIDCACRValues' and 'AllowedRedirectURIs' must not be set for type "jwt"`)
	}
	checker, err := jwt.New(c.Config, keys)
	if errors.Is(err, jwt.ErrSources) {
		return nil, refuse(`Invalid Auth Method: %s for type "jwt"`, err)
	}
	if err != nil {
		return nil, refuse("Invalid Auth Method: %s", err)
	}
	return &jwtVerifier{checker, c.ClaimMappings}, nil
}

// checkDiscovery contacts the issuer of an auth method that is being written, so a mistyped URL fails before the first login.
func checkDiscovery(ctx context.Context, m *AuthMethod) error {
	if m.Type != "jwt" && m.Type != "oidc" {
		return nil
	}
	var c jwtConfig
	if err := readConfig(m.Config, &c); err != nil {
		return err
	}
	if err := c.CheckDiscovery(ctx); err != nil {
		return refuse("Invalid Auth Method: error checking OIDCDiscoveryURL: %s", err)
	}
	return nil
}

// names lists what binding rules may name.
func (v *jwtVerifier) names() []string { return valueNames(v.mapped) }

func valueNames(mapped map[string]string) []string {
	var all []string
	for _, name := range mapped {
		all = append(all, "value."+name)
	}
	return all
}

func (v *jwtVerifier) verify(ctx context.Context, bearer string) (*proof, error) {
	proven, err := v.checker.Check(ctx, bearer, nil)
	if errors.Is(err, jwt.ErrUnboundAudience) {
		return nil, fmt.Errorf("error validating claims: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("error validating token: %w", err)
	}
	return proofOf(proven), nil
}

func proofOf(proven *jwt.Claims) *proof {
	values := map[string]string{}
	for name, value := range proven.Value {
		values["value."+name] = value
	}
	return &proof{values, keeper(*proven)}
}
