package auth

import (
	"context"
	"errors"
	"fmt"

	"lictor/internal/auth/jwt"
)

// JWTConfig is the configuration of an auth method of type jwt.
type JWTConfig struct {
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

// Variables lists what binding rules may name.
func (v *jwtVerifier) Variables() []string { return ClaimVariables(v.mapped) }

func ClaimVariables(mapped map[string]string) []string {
	var all []string
	for _, name := range mapped {
		all = append(all, "value."+name)
	}
	return all
}

func (v *jwtVerifier) Verify(ctx context.Context, bearer string) (*Identity, error) {
	proven, err := v.checker.Check(ctx, bearer, nil)
	if errors.Is(err, jwt.ErrUnboundAudience) {
		return nil, fmt.Errorf("error validating claims: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("error validating token: %w", err)
	}
	return FromClaims(proven), nil
}

func FromClaims(proven *jwt.Claims) *Identity {
	values := map[string]string{}
	for name, value := range proven.Value {
		values["value."+name] = value
	}
	return &Identity{values, matcher(*proven)}
}
