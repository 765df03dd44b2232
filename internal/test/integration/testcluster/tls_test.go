package testcluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/test/kit/tier"
)

// A certIssuer writes certificates to a cluster's directory.
type certIssuer struct {
	*Cluster
	ca tlsconfig.Pair
}

func newCertIssuer(c *Cluster) *certIssuer {
	o := &certIssuer{Cluster: c}
	o.newCA()
	return o
}

// newCA replaces the CA that signs later certificates.
func (o *certIssuer) newCA() {
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: 1000 * time.Hour})
	if err != nil {
		o.Fatal(err)
	}
	o.ca = ca
}

// issue writes an agent's certificate and returns its TLS configuration. The agent trusts the current CA and extraCAs.
func (o *certIssuer) issue(name, kind, dc string, extraCAs ...tlsconfig.Pair) string {
	o.Helper()
	l := tlsconfig.AgentLeaf(kind, dc, "consul")
	l.Valid = 100 * time.Hour
	pair, err := tlsconfig.Issue(o.ca, l)
	if err != nil {
		o.Fatal(err)
	}
	var roots []byte
	for _, ca := range append(extraCAs, o.ca) {
		roots = append(roots, ca.Cert...)
	}
	for suffix, text := range map[string][]byte{"ca": roots, "cert": pair.Cert, "key": pair.Key} {
		if err := os.WriteFile(filepath.Join(o.dir, name+"-"+suffix+".pem"), text, 0o600); err != nil {
			o.Fatal(err)
		}
	}
	return fmt.Sprintf(`tls { defaults { ca_file = "%[1]s-ca.pem" cert_file = "%[1]s-cert.pem" key_file = "%[1]s-key.pem"
		verify_incoming = true verify_outgoing = true } internal_rpc { verify_server_hostname = true } }`, filepath.Join(o.dir, name))
}

func (o *certIssuer) startCluster(servers, clients int) {
	for i := range servers {
		name := fmt.Sprintf("s%d", i+1)
		o.Add(name, true, fmt.Sprintf("bootstrap_expect = %d", servers), o.issue(name, "server", "dc1"))
	}
	for i := range clients {
		name := fmt.Sprintf("c%d", i+1)
		o.Add(name, false, o.issue(name, "client", "dc1"))
	}
	o.WaitStable()
}

// A cluster with mutual TLS keeps working through a CA rotation.
func TestEncryptedCluster(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o := newCertIssuer(c)
		o.startCluster(3, 1)
		client := c.Node("c1")
		client.Put("a", "1")

		before := o.ca
		o.newCA()
		after := o.ca
		for step, signer := range []tlsconfig.Pair{before, after} { // first all agents trust both CAs, then the new CA signs
			for _, n := range c.Running() {
				o.ca = signer
				kind := "client"
				if n.Server {
					kind = "server"
				}
				o.issue(n.Name, kind, "dc1", before, after)
				c.Sleep(10 * time.Second)
			}
			leader := c.Leader()
			leader.Crash()
			client.PutWithRetry("a", fmt.Sprint(step))
			leader.Start()
			c.WaitStable()
			if v, err := client.Value("a", "consistent"); v != fmt.Sprint(step) || err != nil {
				t.Errorf("step %d: %q, %v", step, v, err)
			}
		}
		c.checkReplicas()
	})
}

// An agent without a server certificate of this datacenter cannot join Raft, although gossip admits it.
func TestNoServerWithoutItsCertificate(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o := newCertIssuer(c)
		o.startCluster(3, 0)
		c.Leader().Put("a", "1")
		client, otherDC := o.issue("x1", "client", "dc1"), o.issue("x2", "server", "dc2")
		own := o.ca
		o.newCA()
		forged := o.issue("x3", "server", "dc1", own)
		o.ca = own
		for i, hcl := range []string{client, otherDC, forged, ""} {
			name := fmt.Sprintf("x%d", i+1)
			x := c.Add(name, true, "bootstrap_expect = 3", hcl)
			c.Sleep(time.Minute)
			if a := x.Request("GET", "/v1/kv/a?raw&stale", ""); a.Body == "1" {
				t.Errorf("%s received the replicated state", name)
			}
			if x.IsLeader() {
				t.Errorf("%s leads", name)
			}
			x.Kill()
			if v, err := c.Leader().Value("a", "consistent"); v != "1" || err != nil {
				t.Errorf("after %s the servers answer %q, %v", name, v, err)
			}
		}
	})
}

// With auto_encrypt, a client agent that has only the CA certificate gets its own certificate from the servers.
func TestAutoEncrypt(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o := newCertIssuer(c)
		for i := range 3 {
			name := fmt.Sprintf("s%d", i+1)
			o.Add(name, true, "bootstrap_expect = 3 auto_encrypt { allow_tls = true }", o.issue(name, "server", "dc1"))
		}
		hcl := fmt.Sprintf(`tls { defaults { ca_file = "%s" verify_outgoing = true } internal_rpc { verify_server_hostname = true } } auto_encrypt { tls = true }`, filepath.Join(c.dir, "s1-ca.pem"))
		client := o.Add("c1", false, hcl)
		o.WaitStable()
		client.PutWithRetry("a", "1")
		if v, err := client.Value("a", "consistent"); v != "1" || err != nil {
			t.Errorf("%q, %v", v, err)
		}
		client.Crash()
		client.Start()
		o.WaitStable()
		client.PutWithRetry("a", "2")
		leader := c.Leader()
		leader.Crash()
		client.PutWithRetry("a", "3")
		leader.Start()
		c.WaitStable()
	})
}

// With auto_config, a client agent that has only the CA certificate, a server address and an intro token joins a cluster with
// gossip encryption. It restarts from the persisted configuration.
func TestAutoConfig(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o := newCertIssuer(c)
		secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		der, err := x509.MarshalPKIXPublicKey(secret.Public())
		if err != nil {
			t.Fatal(err)
		}
		public := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
		for i := range 3 {
			name := fmt.Sprintf("s%d", i+1)
			o.Add(name, true, fmt.Sprintf(`bootstrap_expect = 3 encrypt = %q auto_config { authorization { enabled = true static {
				jwt_validation_pub_keys = [%q] jwt_supported_algs = ["ES256"] bound_audiences = ["cluster"] bound_issuer = "me"
				claim_mappings { sub = "node" } claim_assertions = ["value.node == \"${node}\""] } } }`, gossipKey, public), o.issue(name, "server", "dc1"))
		}
		o.WaitStable()
		token := func(node string) string {
			text, err := jwt.NewWithClaims(jwt.SigningMethodES256, jwt.MapClaims{"iss": "me", "aud": "cluster", "sub": node, "exp": time.Now().Add(time.Minute).Unix()}).SignedString(secret)
			if err != nil {
				t.Fatal(err)
			}
			return text
		}
		hcl := func(token string) string {
			return fmt.Sprintf(`tls { defaults { ca_file = "%s" } internal_rpc { verify_server_hostname = true } }
				auto_config { enabled = true intro_token = %q server_addresses = ["10.0.0.2:8300", "10.0.0.1:8300"] }`, filepath.Join(c.dir, "s1-ca.pem"), token)
		}
		client := o.Add("c1", false, hcl(token("c1")))
		o.WaitStable()
		client.PutWithRetry("a", "1")
		client.Crash()
		c.Sleep(3 * time.Minute) // the token has expired, and is not needed
		client.Start()
		o.WaitStable()
		client.PutWithRetry("a", "2")
		client.Quit()

		err = c.newNode("c2", false, hcl(token("c1"))).tryStart()
		if err == nil || !strings.Contains(err.Error(), "the intro token is not valid for this agent") {
			t.Errorf("with another node's intro token: %v", err)
		}
	})
}
