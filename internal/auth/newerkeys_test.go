package auth

import (
	"strings"
	"testing"

	"lictor/internal/auth/jwt"
)

// newerConfig is what RenderToConfig of Consul's Go client v1.35.0 returns for a jwt auth method.
const newerConfig = `{"AllowedRedirectURIs":null,"BoundAudiences":null,"BoundIssuer":"","ClaimMappings":null,"ClockSkewLeeway":0,"ExpirationLeeway":0,"JWKSCACert":"","JWKSURL":"","JWTSupportedAlgs":null,"JWTValidationPubKeys":["-----BEGIN PUBLIC KEY-----\nMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEz5+8cUo8qiQzCKJ82ham6+xVKo7t\nx45RY8vsWpN59whhiLhDV4fl+Cye6BQTt/oRqFInsoa9awuiAI2Q+EYxgw==\n-----END PUBLIC KEY-----\n"],"ListClaimMappings":null,"NotBeforeLeeway":0,"OIDCACRValues":null,"OIDCClientAssertion":null,"OIDCClientID":"","OIDCClientSecret":"","OIDCClientUsePKCE":null,"OIDCDiscoveryCACert":"","OIDCDiscoveryURL":"","OIDCLogoutURL":"","OIDCPostLogoutRedirectURIs":null,"OIDCScopes":null,"VerboseOIDCLogging":false}`

func TestNewerKeysAreAcceptedOnlyWhenUnset(t *testing.T) {
	for _, c := range []struct{ unset, set, want string }{
		{"", "", ""},
		{`"OIDCClientUsePKCE":null`, `"OIDCClientUsePKCE":true`, ""},
		{`"OIDCPostLogoutRedirectURIs":null`, `"OIDCPostLogoutRedirectURIs":[ ]`, ""},
		{`"OIDCClientAssertion":null`, `"OIDCClientAssertion":{"KeyAlgorithm":"RS256"}`, "'OIDCClientAssertion'"},
		{`"OIDCLogoutURL":""`, `"oidclogouturl":"https://example.com"`, "not supported"},
	} {
		var keys jwt.Keys
		_, err := NewJWT([]byte(strings.Replace(newerConfig, c.unset, c.set, 1)), keys)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.set, err, c.want)
		}
	}
}

func TestUnsetNewerKeysAreNotStored(t *testing.T) {
	stored := string(DropUnsetNewerKeys([]byte(newerConfig)))
	for _, key := range append([]string{"OIDCClientUsePKCE"}, unsupportedKeys...) {
		if strings.Contains(stored, key) {
			t.Errorf("%s is in %s", key, stored)
		}
	}
	const plain = `{"JWKSURL": "https://example.com", "BoundIssuer": ""}`
	if got := string(DropUnsetNewerKeys([]byte(plain))); got != plain || !strings.Contains(stored, `"BoundIssuer":""`) {
		t.Errorf("other keys changed: %s and %s", got, stored)
	}
}
