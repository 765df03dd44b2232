package jwt

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// fetch downloads the issuer's keys. While discovery fails, it uses the previous discovery document, if there is one.
func (p keySource) fetch(ctx context.Context, previous *discoveryDocument) (*keySet, error) {
	c, err := NewClient(p.ca)
	if err != nil {
		return nil, err
	}
	set, address := &keySet{discovery: previous, fetched: time.Now()}, p.jwks
	if p.discovery != "" {
		if doc, err := discover(ctx, c, p.discovery); err == nil {
			set.discovery = doc
		} else if previous == nil {
			return nil, err
		}
		address = set.discovery.JWKSURI
	}
	var jwks struct {
		Keys []map[string]any `json:"keys"`
	}
	if err := c.Get(ctx, address, &jwks); err != nil {
		return nil, err
	}
	if jwks.Keys == nil {
		return nil, errors.New(`the JWKS has no "keys" member`)
	}
	for _, members := range jwks.Keys[:min(len(jwks.Keys), maxKeys)] {
		// An unsupported key does not invalidate the set: RFC 7517, section 5.
		if key, err := parseJWK(members); err == nil && usable(key.Key) && (key.Use == "" || key.Use == "sig") {
			set.keys = append(set.keys, namedKey{key.KeyID, key.Key})
		}
	}
	return set, nil
}

// parseJWK parses the public part of a key. It removes base64 padding and the unused certificate members first, because
// go-jose rejects a whole key over a flaw in either.
func parseJWK(members map[string]any) (key jose.JSONWebKey, err error) {
	public := map[string]any{"kty": members["kty"], "kid": members["kid"], "use": members["use"], "crv": members["crv"]}
	for _, name := range []string{"n", "e", "x", "y"} {
		if value, ok := members[name].(string); ok {
			public[name] = strings.TrimRight(value, "=")
		}
	}
	text, err := json.Marshal(public)
	if err == nil {
		err = key.UnmarshalJSON(text)
	}
	return key, err
}
