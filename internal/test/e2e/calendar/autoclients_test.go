//go:build e2e && linux

package calendar

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"os"
	"time"
)

// An issuer signs the intro JWTs of auto_config.
type issuer struct {
	site *site
	key  *rsa.PrivateKey
}

func (s *site) newIssuer() *issuer {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	s.must(err)
	return &issuer{s, key}
}

// serverSettings lets servers accept auto_encrypt clients, and auto_config clients with the issuer's JWTs.
func (i *issuer) serverSettings() object {
	der, err := x509.MarshalPKIXPublicKey(&i.key.PublicKey)
	i.site.must(err)
	static := object{
		"jwt_validation_pub_keys": []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))},
		"bound_issuer":            "issuer", "bound_audiences": []string{"lictor"},
		"claim_mappings": object{"sub": "node"}, "claim_assertions": []string{`value.node == "${node}"`},
	}
	return object{"auto_encrypt": object{"allow_tls": true}, "auto_config": object{"authorization": object{"enabled": true, "static": static}}}
}

// sign returns a JWT for a node, which is valid from the site's present time.
func (i *issuer) sign(node string, lifetime time.Duration) string {
	now := i.site.now()
	claims, err := json.Marshal(object{"iss": "issuer", "aud": "lictor", "sub": node, "nbf": now.Add(-time.Minute).Unix(), "exp": now.Add(lifetime).Unix()})
	i.site.must(err)
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"RS256","typ":"JWT"}`)) + "." + encode(claims)
	digest := sha256.Sum256([]byte(text))
	signature, err := rsa.SignPKCS1v15(nil, i.key, crypto.SHA256, digest[:])
	i.site.must(err)
	return text + "." + encode(signature)
}

// addAutoEncryptClient starts a client agent that gets its certificate with auto_encrypt. The servers need issuer.serverSettings.
func (c *cluster) addAutoEncryptClient() *host {
	var pools []struct {
		WAN  bool
		Keys map[string]int
	}
	c.call("GET", "/v1/operator/keyring", nil, &pools)
	h := c.newAutoClient()
	settings := object{"auto_encrypt": object{"tls": true}, "retry_join": c.serverAddrs(),
		"acl": object{"enabled": true, "default_policy": "deny", "tokens": object{"agent": c.newAgentToken(h)}}}
	for _, pool := range pools {
		for key := range pool.Keys {
			if !pool.WAN {
				settings["encrypt"] = key
			}
		}
	}
	h.configure("auto", settings)
	c.site.must(h.agent.Start())
	return h
}

// addAutoConfigClient starts a client agent that gets its certificate, agent token and settings with auto_config. Its JWT is in
// /etc/intro.jwt. The servers need the issuer's serverSettings.
func (c *cluster) addAutoConfigClient(i *issuer, jwtLifetime time.Duration) *host {
	h := c.newAutoClient()
	h.write("/etc/intro.jwt", i.sign(h.name, jwtLifetime))
	h.configure("auto", object{"auto_config": object{"enabled": true, "server_addresses": c.serverAddrs(), "intro_token_file": "/etc/intro.jwt"}})
	c.site.must(h.agent.Start())
	return h
}

// newAutoClient adds a host that has the servers' CA but no certificate. The mesh's CA will sign one, so the host's CLI trusts that.
func (c *cluster) newAutoClient() *host {
	var meshRoots string
	c.call("GET", "/v1/connect/ca/roots?pem=true", nil, &meshRoots)
	ca, err := os.ReadFile(c.caFile)
	c.site.must(err)
	dnsToken := c.newToken(object{"TemplatedPolicies": []object{{"TemplateName": "builtin/dns"}}})

	h := c.newClient()
	h.write("/etc/lictor.d/ca.pem", string(ca))
	h.write("/etc/mesh-roots.pem", meshRoots)
	h.env = []string{"CONSUL_HTTP_ADDR=https://127.0.0.1:8501", "CONSUL_CACERT=/etc/mesh-roots.pem"}
	h.configure("base", object{
		"datacenter": c.layout.datacenter, "ports": object{"http": -1, "https": 8501}, "acl": object{"tokens": object{"dns": dnsToken}},
		"tls": object{"defaults": object{"ca_file": "/etc/lictor.d/ca.pem", "verify_outgoing": true}, "internal_rpc": object{"verify_server_hostname": true}},
	})
	return h
}

func (c *cluster) newAgentToken(h *host) string {
	return c.newToken(object{"NodeIdentities": []object{{"NodeName": h.name, "Datacenter": c.layout.datacenter}}})
}

func (c *cluster) serverAddrs() []string { return addrs(c.servers) }
