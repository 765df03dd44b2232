//go:build e2e && linux

package outside

import (
	"context"
	"crypto/ecdsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/auth/awsiam"
	"lictor/internal/test/kit/fakeaws"
)

const managementToken = "11111111-1111-4111-8111-111111111111"

// login adds an auth method, and returns work that logs in with a new bearer token.
func (h *host) login(kind string, config object, bearer func() (string, error)) work {
	h.agent.Token = managementToken
	h.agent.Set(object{"acl": object{"enabled": true, "default_policy": "allow", "tokens": object{"initial_management": managementToken}}})
	name := h.name()
	return work{
		start: func() error {
			if err := h.agent.Call("PUT", "/v1/acl/auth-method", object{"Name": name, "Type": kind, "Config": config}, nil); err != nil {
				return err
			}
			return h.agent.Call("PUT", "/v1/acl/binding-rule", object{"AuthMethod": name, "BindType": "service", "BindName": "app"}, nil)
		},
		try: func() error {
			token, err := bearer()
			if err != nil {
				return err
			}
			return h.agent.WithToken("").Call("POST", "/v1/acl/login", object{"AuthMethod": name, "BearerToken": token}, nil)
		},
	}
}

// jwtLogin stages an issuer whose key has a new ID for each token, so that each login needs the issuer.
func jwtLogin(setting, path string) func(*host, fault) work {
	return func(h *host, f fault) work {
		key := h.cert.PrivateKey.(*ecdsa.PrivateKey)
		point, err := key.PublicKey.Bytes()
		h.must(err)
		var keyID atomic.Int64
		url := h.web(f, "https", func(w http.ResponseWriter, r *http.Request) {
			encode := base64.RawURLEncoding.EncodeToString
			document := object{"issuer": "https://" + r.Host, "jwks_uri": "https://" + r.Host + "/keys"}
			if r.URL.Path == "/keys" {
				document = object{"keys": []object{{"kty": "EC", "crv": "P-256", "kid": fmt.Sprint(keyID.Load()), "x": encode(point[1:33]), "y": encode(point[33:])}}}
			}
			_ = json.NewEncoder(w).Encode(document)
		})
		return h.login("jwt", object{setting: url + path, "JWTSupportedAlgs": []string{"ES256"}}, func() (string, error) {
			now := time.Now().Unix()
			token := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{"iss": url, "sub": "app", "iat": now, "exp": now + 3600})
			token.Header["kid"] = fmt.Sprint(keyID.Add(1))
			return token.SignedString(key)
		})
	}
}

func kubernetesLogin(h *host, f fault) work {
	url := h.web(f, "https", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"status": {"authenticated": true, "user": {"username": "system:serviceaccount:default:app", "uid": "1"}}}`)
	})
	return h.login("kubernetes", object{"Host": url, "CACert": h.certPEM, "ServiceAccountJWT": "a.b.c"}, func() (string, error) { return "d.e.f", nil })
}

func awsLogin(h *host, f fault) work {
	const arn = "arn:aws:iam::123456789012:user/app"
	aws := &fakeaws.AWS{Principals: map[string]*fakeaws.Principal{"id": {Secret: "secret", ARN: arn, UserID: "AIDAAPP", Path: "/"}}}
	signer := awsiam.Signer{Keys: awsiam.Keys{ID: "id", Secret: "secret"}, STSEndpoint: h.web(f, "https", aws.ServeHTTP)}
	config := object{"BoundIAMPrincipalARNs": []string{arn}, "STSEndpoint": signer.STSEndpoint}
	return h.login("aws-iam", config, func() (string, error) { return signer.BearerToken(context.Background()) })
}
