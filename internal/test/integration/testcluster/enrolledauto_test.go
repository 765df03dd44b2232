package testcluster

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/enrollment"
	"lictor/internal/foundation/pki"
)

// autoConfigHCL returns the auto_config settings of a server, and of a client agent that asks the first node.
func (c *enrolledCluster) autoConfigHCL() (server, client string) {
	key, _, err := pki.NewKey()
	c.check(err)
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	c.check(err)
	intro, err := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{"iat": time.Now().Unix(), "exp": time.Now().Add(24 * time.Hour).Unix()}).
		SignedString(key)
	c.check(err)
	server = fmt.Sprintf(`auto_config { authorization { enabled = true static { jwt_validation_pub_keys = [%q] jwt_supported_algs = ["ES256"] } } }`,
		pki.EncodePEM("PUBLIC KEY", public))
	return server, fmt.Sprintf(`auto_config { enabled = true intro_token = %q server_addresses = ["10.0.0.1:8300"] }`, intro)
}

func TestAutoClientsWorkWithServersThatEnrolledInPlace(t *testing.T) {
	Run(t, 0, 0, "", func(plain *Cluster) {
		c := &enrolledCluster{plain, &enrollment.Founding{ManagementToken: "3fa85f64-5717-4562-b3fc-2c963f66afa6"}}
		issuer := newCertIssuer(plain)
		signing, autoConfig := c.autoConfigHCL()
		signing += ` auto_encrypt { allow_tls = true } connect { enabled = true ca_config { leaf_cert_ttl = "1h" } }`
		secure := fmt.Sprintf(`encrypt = %q acl { enabled = true default_policy = "deny" enable_token_persistence = true }`, gossipKey)
		s1 := c.Add("s1", true, signing, secure, c.defaultToken(), issuer.issue("s1", "server", "dc1"),
			fmt.Sprintf("bootstrap = true acl { tokens { initial_management = %q } }", c.Founding.ManagementToken))
		c.WaitStable()
		trust := fmt.Sprintf(`tls { defaults { ca_file = %q } internal_rpc { verify_server_hostname = true } }`, filepath.Join(c.dir, "s1-ca.pem"))
		addClients := func(suffix string) []*Node {
			return []*Node{
				c.Add("encrypt"+suffix, false, trust, c.defaultToken(), secure, "auto_encrypt { tls = true }"),
				c.Add("config"+suffix, false, trust, c.defaultToken(), autoConfig),
			}
		}
		restartAndWrite := func(nodes ...*Node) {
			for _, n := range nodes {
				n.Crash()
				n.Start()
			}
			c.WaitStable()
			for _, n := range c.Running() {
				n.PutWithRetry(n.Name, "x")
			}
		}
		clients := addClients("1")
		restartAndWrite()

		body, err := json.Marshal(enrollment.AdoptRequest{CACert: string(issuer.ca.Cert), CAKey: string(issuer.ca.Key)})
		c.check(err)
		c.operate("PUT", "/adopt", string(body))
		var token struct{ SecretID string }
		c.check(json.Unmarshal([]byte(s1.Request("PUT", "/v1/acl/token", `{"NodeIdentities": [{"NodeName": "s1", "Datacenter": "dc1"}]}`).Body), &token))
		c.check(s1.Tokens.Set("agent", token.SecretID))
		s1.hcl = []string{c.enrollmentConfig("s1"), c.defaultToken(), signing, fmt.Sprintf("enrollment { server_addresses = [%q] }", s1.Addr)}
		c.check(c.host(s1).Adopt(c.Context(), s1.Cfg, ""))
		if err := s1.Agent.Reload(); err == nil || !strings.Contains(err.Error(), "lictor restart") {
			c.Errorf("a reload before the restart: %v", err)
		}
		restartAndWrite(s1)
		restartAndWrite(clients...)

		c.Sleep(61 * time.Minute) // new connections now need renewed certificates
		restartAndWrite(s1)
		addClients("2")
		restartAndWrite()
	})
}

func TestEnrollingInPlaceKeepsDNSPermissions(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(plain *Cluster) {
		c := &enrolledCluster{plain, &enrollment.Founding{ManagementToken: "3fa85f64-5717-4562-b3fc-2c963f66afa6"}}
		issuer, management := newCertIssuer(plain), "?token="+c.Founding.ManagementToken
		s1 := c.Add("s1", true, issuer.issue("s1", "server", "dc1"), fmt.Sprintf(`bootstrap = true encrypt = %q
			acl { enabled = true default_policy = "deny" enable_token_persistence = true tokens { initial_management = %q } }`,
			gossipKey, c.Founding.ManagementToken))
		c.Eventually("the management token exists", func() bool { return s1.Request("GET", "/v1/acl/tokens"+management, "").OK() })
		s1.mustPut("/v1/acl/policy"+management, `{"Name": "web", "Rules": "service \"web\" { policy = \"read\" } node_prefix \"\" { policy = \"read\" }"}`)
		s1.mustPut("/v1/acl/token/00000000-0000-0000-0000-000000000002"+management, `{"Policies": [{"Name": "web"}]}`)
		for _, service := range []string{"web", "payroll"} {
			s1.Request("PUT", "/v1/catalog/register"+management, fmt.Sprintf(`{"Node": "host", "Address": "192.0.2.9", "Service": {"Service": %q}}`, service))
		}
		body, err := json.Marshal(enrollment.AdoptRequest{CACert: string(issuer.ca.Cert), CAKey: string(issuer.ca.Key)})
		c.check(err)
		c.operate("PUT", "/adopt"+management, string(body))
		agentToken := s1.mustPut("/v1/acl/token"+management, `{"NodeIdentities": [{"NodeName": "s1", "Datacenter": "dc1"}]}`)
		c.check(s1.Tokens.Set("agent", agentToken["SecretID"].(string)))
		s1.hcl = append(s1.hcl, c.enrollmentConfig("s1"), fmt.Sprintf("enrollment { in_place = true server_addresses = [%q] }", s1.Addr))
		c.check(c.host(s1).Adopt(c.Context(), s1.Cfg, ""))
		s1.Crash()
		s1.Start()
		c.WaitStable()
		c.Sleep(time.Minute)
		if !resolves(s1, "web.service.consul.") || resolves(s1, "payroll.service.consul.") {
			c.Fatal("DNS does not resolve exactly what the anonymous token may read")
		}
	})
}
