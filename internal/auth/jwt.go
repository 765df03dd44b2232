package auth

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"lictor/internal/auth/jwt"
)

// JWTConfig is the configuration of a jwt or oidc auth method.
type JWTConfig struct {
	jwt.Config
	// OIDC settings, which clients send empty for type jwt. VerboseOIDCLogging has no effect: tokens and claims are never
	// logged.
	OIDCClientID, OIDCClientSecret                 string
	OIDCScopes, OIDCACRValues, AllowedRedirectURIs []string
	VerboseOIDCLogging                             bool
	// OIDCClientUsePKCE has no effect: logins always use PKCE, and a provider without it ignores its parameters.
	OIDCClientUsePKCE bool
}

// A jwtVerifier checks signed tokens.
type jwtVerifier struct {
	checker *jwt.Checker
	mapped  map[string]string // ClaimMappings
}

// NewJWT returns the verifier of a jwt auth method.
func NewJWT(text []byte, keys jwt.Keys) (Verifier, error) {
	var c JWTConfig
	if err := DecodeConfig(text, &c); err != nil {
		return nil, err
	}
	if c.OIDCClientID != "" || c.OIDCClientSecret != "" || len(c.OIDCScopes)+len(c.OIDCACRValues)+len(c.AllowedRedirectURIs) > 0 {
		return nil, errors.New(`'OIDCClientID', 'OIDCClientSecret', 'OIDCScopes', 'OIDCACRValues' and 'AllowedRedirectURIs' must not be set for type "jwt"`)
	}
	checker, err := jwt.New(c.Config, keys)
	if errors.Is(err, jwt.ErrSources) {
		return nil, fmt.Errorf(`%w for type "jwt"`, err)
	}
	if err != nil {
		return nil, err
	}
	return &jwtVerifier{checker, c.ClaimMappings}, nil
}

// CheckDiscovery contacts the issuer of an auth method that is being written, so a mistyped URL fails before the first login.
func CheckDiscovery(ctx context.Context, methodType string, config []byte) error {
	if methodType != "jwt" && methodType != "oidc" {
		return nil
	}
	var c JWTConfig
	if err := DecodeConfig(config, &c); err != nil {
		return err
	}
	if err := c.CheckDiscovery(ctx); err != nil {
		return fmt.Errorf("error checking OIDCDiscoveryURL: %w", err)
	}
	return nil
}

// Variables implements Verifier.
func (v *jwtVerifier) Variables() []string { return ClaimVariables(v.mapped) }

// ClaimVariables returns the binding rule variables that ClaimMappings define.
func ClaimVariables(mapped map[string]string) []string {
	var all []string
	for _, name := range mapped {
		all = append(all, "value."+name)
	}
	return all
}

// Verify implements the Verifier interface.
func (v *jwtVerifier) Verify(ctx context.Context, bearer string) (*Identity, error) {
	claims, err := v.checker.Check(ctx, bearer, nil)
	if errors.Is(err, jwt.ErrUnboundAudience) {
		return nil, fmt.Errorf("error validating claims: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("error validating token: %w", err)
	}
	return FromClaims(claims, v.mapped), nil
}

// FromClaims returns the identity for verified JWT claims and the method's ClaimMappings. Selectors see a missing claim as absent,
// not as empty.
func FromClaims(claims *jwt.Claims, mapped map[string]string) *Identity {
	values := map[string]string{}
	for name, value := range claims.Value {
		values["value."+name] = value
	}
	missing := slices.DeleteFunc(ClaimVariables(mapped), func(name string) bool {
		_, present := values[name]
		return present
	})
	return &Identity{Values: values, Missing: missing, Matches: matcher(*claims)}
}
