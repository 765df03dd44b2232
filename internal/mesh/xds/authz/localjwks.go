package authz

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"encoding/base64"
	"encoding/json"
	"errors"
	"math/big"
	"slices"
	"strings"
	"unicode/utf8"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"

	"lictor/internal/mesh/configentry"
)

// localJWKS fails for an inline key set without a usable key, for which Envoy would reject the listener.
func localJWKS(keys *configentry.LocalKeys) (*jwtv3.JwtProvider_LocalJwks, error) {
	if keys.Filename != "" {
		return &jwtv3.JwtProvider_LocalJwks{LocalJwks: &corev3.DataSource{Specifier: &corev3.DataSource_Filename{Filename: keys.Filename}}}, nil
	}
	text, err := base64.StdEncoding.DecodeString(keys.JWKS)
	var set map[string]any // a struct would also match "Keys", which Envoy does not
	if err != nil || json.Unmarshal(text, &set) != nil || !utf8.Valid(text) {
		return nil, errors.New("JWKS is not a base64-encoded JSON object")
	}
	if list, _ := set["keys"].([]any); !slices.ContainsFunc(list, usableKey) {
		return nil, errors.New(`JWKS needs a "keys" list with an RSA, EC, Ed25519 or HMAC signing key`)
	}
	return &jwtv3.JwtProvider_LocalJwks{LocalJwks: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: string(text)}}}, nil
}

// A jwk is a JSON Web Key (RFC 7517). go-jose is not used, because it refuses keys that Envoy accepts, such as those with
// padding or with a certificate that does not parse.
type jwk map[string]any

func (k jwk) text(name string) string {
	s, _ := k[name].(string)
	return s
}

// bytes returns nil if a member is missing or is not base64.
func (k jwk) bytes(name string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("=", "", "+", "-", "/", "_").Replace(k.text(name)))
	if err != nil {
		return nil
	}
	return b
}

func usableKey(value any) bool {
	object, _ := value.(map[string]any)
	key := jwk(object)
	alg := key.text("alg")
	switch key.text("kty") {
	case "RSA":
		exponent := new(big.Int).SetBytes(key.bytes("e")).String()
		return (alg == "" || strings.HasPrefix(alg, "RS") || strings.HasPrefix(alg, "PS")) &&
			len(key.bytes("n")) > 0 && slices.Contains([]string{"3", "17", "65537"}, exponent)
	case "EC":
		return key.onCurve()
	case "OKP":
		return (alg == "" || alg == "EdDSA") && key.text("crv") == "Ed25519" && len(key.bytes("x")) == ed25519.PublicKeySize
	case "oct":
		return slices.Contains([]string{"", "HS256", "HS384", "HS512"}, alg) && len(key.bytes("k")) > 0
	}
	return false
}

// onCurve reports whether an EC key is a point on the curve that its "alg" and "crv" agree on. The default is P-256.
func (k jwk) onCurve() bool {
	for _, c := range []struct {
		alg   string
		curve elliptic.Curve
	}{{"ES256", elliptic.P256()}, {"ES384", elliptic.P384()}, {"ES512", elliptic.P521()}} {
		params := c.curve.Params()
		if !slices.Contains([]string{"", c.alg}, k.text("alg")) || !slices.Contains([]string{"", params.Name}, k.text("crv")) {
			continue
		}
		point := []byte{4} // uncompressed
		for _, name := range []string{"x", "y"} {
			coordinate := new(big.Int).SetBytes(k.bytes(name))
			if coordinate.BitLen() > params.BitSize {
				return false
			}
			point = append(point, coordinate.FillBytes(make([]byte, (params.BitSize+7)/8))...)
		}
		_, err := ecdsa.ParseUncompressedPublicKey(c.curve, point)
		return err == nil
	}
	return false
}
