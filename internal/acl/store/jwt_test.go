package store

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

func TestLoginWithoutBoundAudiences(t *testing.T) {
	const want = "error validating claims: audience claim found in JWT but no audiences are bound"
	h, i := newFixture(t), newIssuer(t)
	for source, value := range map[string]string{"JWTValidationPubKeys": i.pem(), "JWKSURL": i.server.URL + "/keys", "OIDCDiscoveryURL": i.server.URL} {
		h.method(source, "jwt", map[string]string{source: value, "JWTSupportedAlgs": "ES256", "VerboseOIDCLogging": "false"})
		h.rule(source, "", "service", "web")
		for _, audience := range []any{nil, "other-app", []string{"other-app"}} {
			bearer := i.sign(jwt.MapClaims{"iss": i.server.URL, "aud": audience, "iat": time.Now().Unix()})
			_, err := h.Login(t.Context(), nil, &Login{AuthMethod: source, BearerToken: bearer + " \r\n"})
			if accept := audience == nil || source == "OIDCDiscoveryURL"; accept != (err == nil) || err != nil && err.Error() != want {
				t.Errorf("%s, aud %v: %v", source, audience, err)
			}
		}
	}
}

func TestDiscoveryURLIsCheckedOnWrite(t *testing.T) {
	h, i := newFixture(t), newIssuer(t)
	_, err := h.SetAuthMethod(t.Context(), h.root, methodChange("m", "jwt", map[string]string{"OIDCDiscoveryURL": i.server.URL + "/typo"}))
	if err == nil || !strings.Contains(err.Error(), "error checking OIDCDiscoveryURL") {
		t.Errorf("got %v", err)
	}
}

func TestShortRSAKeyLogsWarning(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	bearer, err := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{"iat": time.Now().Unix()}).SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	h := newFixture(t)
	h.Keys = h.Keys.WithLog(slog.New(slog.NewTextHandler(&log, nil)))
	public := pem.EncodeToMemory(&pem.Block{Type: "RSA PUBLIC KEY", Bytes: x509.MarshalPKCS1PublicKey(&key.PublicKey)})
	h.method("m", "jwt", map[string]string{"JWTValidationPubKeys": string(public)})
	h.rule("m", "", "service", "web")
	if _, err := h.Login(t.Context(), nil, &Login{AuthMethod: "m", BearerToken: bearer}); err != nil || !strings.Contains(log.String(), "2048 bits") {
		t.Errorf("error %v, log %q", err, &log)
	}
}
