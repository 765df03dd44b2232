//go:build e2e && linux

package production

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

const appAccessor = "5b7e3c1a-4d2f-4c8b-9a60-0f1e2d3c4b5a"

// deploy creates the applications' data in dc1, lets the secondaries replicate a KV prefix, and prepares dc2 for localWork.
func (o *outage) deploy(t *testing.T) {
	o.on(t, dc1, `lictor acl policy create -name=app -rules='key_prefix "" { policy = "write" } session_prefix "" { policy = "write" }
			service_prefix "" { policy = "write" } node_prefix "" { policy = "read" } query_prefix "" { policy = "read" }'
		lictor acl role create -name=app -policy-name=app
		lictor kv put global/color blue
		lictor services register -name=db -port=5432`)
	var token aclToken
	proccluster.Must(t, o.call(dc1, "PUT", "/v1/acl/token", `{"AccessorID": "`+appAccessor+`", "Roles": [{"Name": "app"}]}`, &token))
	o.appToken = token.SecretID
	proccluster.Must(t, o.call(dc1, "PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "db", "Protocol": "tcp"}`, nil))
	o.on(t, dc3, "lictor services register -name=db -port=5432")
	for _, addr := range append([]string{dc3}, o.secondaries...) {
		o.on(t, addr, fmt.Sprintf(`echo 'kv_replication { datacenter = "dc1" token = %q write_token = %[1]q prefix { source = "global/" } }' |
			sudo install -m 640 -g lictor /dev/stdin /etc/lictor.d/site.hcl
			lictor reload`, o.appToken))
	}
	proccluster.Must(t, o.call(dc2, "POST", "/v1/query", `{"Name": "db", "Service": {"Service": "db", "Failover": {"Datacenters": ["dc1", "dc3"]}}}`, nil))
	o.createAuthMethod(t)
	measure(t, "local work succeeds", proccluster.Timeout, func() error { return o.localWork(dc2Client) })
}

// createAuthMethod lets the holder of o.jwt log in to dc2.
func (o *outage) createAuthMethod(t *testing.T) {
	public, private, err := ed25519.GenerateKey(nil)
	proccluster.Must(t, err)
	der, err := x509.MarshalPKIXPublicKey(public)
	proccluster.Must(t, err)
	config := map[string][]string{
		"JWTSupportedAlgs":     {"EdDSA"},
		"JWTValidationPubKeys": {string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))},
	}
	proccluster.Must(t, o.call(dc2, "PUT", "/v1/acl/auth-method", map[string]any{"Name": "apps", "Type": "jwt", "Config": config}, nil))
	proccluster.Must(t, o.call(dc2, "PUT", "/v1/acl/binding-rule", `{"AuthMethod": "apps", "BindType": "role", "BindName": "app"}`, nil))
	encode := base64.RawURLEncoding.EncodeToString
	now := time.Now()
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":"app","iat":%d,"exp":%d}`, now.Unix(), now.Add(time.Hour).Unix()))
	o.jwt = signed + "." + encode(ed25519.Sign(private, []byte(signed)))
}

// localWork does what guarantee 14 lists through an agent of dc2, and repeats no request. It uses new names, which no cache has.
func (o *outage) localWork(addr string) error {
	name := fmt.Sprint("app-", time.Now().UnixNano())
	var login aclToken
	var session struct{ ID string }
	var leaf struct{ CertPEM string }
	var locked bool
	var value string
	app := func(method, path string, body, result any) error {
		return o.callAs(o.appToken, addr, method, path, body, result)
	}
	err := errors.Join(
		o.callAs("", addr, "POST", "/v1/acl/login", map[string]string{"AuthMethod": "apps", "BearerToken": o.jwt}, &login),
		app("PUT", "/v1/session/create", `{"NodeChecks": []}`, &session),
		app("GET", "/v1/agent/connect/ca/leaf/"+name, nil, &leaf),
		o.call(addr, "PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "10.1.0.99", "Service": {"Service": %[1]q}}`, name), nil),
	)
	if err != nil {
		return err
	}
	_, lookupErr := lookup(addr, name)
	err = errors.Join(lookupErr,
		app("PUT", "/v1/kv/"+name+"?acquire="+session.ID, name, &locked),
		o.callAs(login.SecretID, addr, "GET", "/v1/kv/"+name+"?raw&consistent", nil, &value),
	)
	if err == nil && (!locked || value != name || !strings.Contains(leaf.CertPEM, "BEGIN CERTIFICATE")) {
		return fmt.Errorf("%s: got the lock %t, the value %q and the certificate %q", name, locked, value, leaf.CertPEM)
	}
	return err
}
