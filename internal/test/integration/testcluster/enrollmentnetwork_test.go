package testcluster

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"lictor/agent/enroll"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/tlsconfig"
)

// savedRecord returns an agent's credentials file, and the certificate in it.
func (c *enrolledCluster) savedRecord(n *Node) (record map[string]any, leaf *x509.Certificate) {
	loaded, err := n.load()
	c.check(err)
	text, err := os.ReadFile(enroll.Path(loaded.Config.DataDir()))
	c.check(err)
	c.check(json.Unmarshal(text, &record))
	certs, err := tlsconfig.Parse([]byte(record["Response"].(map[string]any)["Certificate"].(string)))
	c.check(err)
	return record, certs[0]
}

// postdate rewrites a stopped agent's credentials as if it had received them while all clocks were ahead.
func (c *enrolledCluster) postdate(n *Node, ahead time.Duration) {
	record, leaf := c.savedRecord(n)
	active := c.Founding.Authority.Active
	ca, err := tls.X509KeyPair([]byte(active.Cert), []byte(active.Key))
	c.check(err)
	leaf.NotBefore, leaf.NotAfter = leaf.NotBefore.Add(ahead), leaf.NotAfter.Add(ahead)
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca.Leaf, leaf.PublicKey, ca.PrivateKey)
	c.check(err)
	record["Response"].(map[string]any)["Certificate"] = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	record["RenewAt"], record["SignAt"] = time.Now().Add(ahead), time.Now().Add(ahead)
	text, err := json.Marshal(record)
	c.check(err)
	c.check(os.WriteFile(enroll.Path(n.Cfg.DataDir()), text, 0o600))
}

func TestEnrolledAgentsReplaceCertificatesFromTheFuture(t *testing.T) {
	runEnrolled(t, 3, 1, "", func(c *enrolledCluster) {
		c.awaitWorking()
		c.Sleep(5 * time.Second) // the servers save the CA
		all := c.Running()
		for _, n := range all {
			n.Kill()
			c.postdate(n, 72*time.Hour)
		}
		for _, n := range all {
			n.Start()
		}
		c.awaitWorking()
		for _, n := range all {
			if left := c.gauge(n, "cert_expiry"); left > certLifetime.Seconds() {
				c.Errorf("the certificate of %s expires in %gs", n.Name, left)
			}
		}
	})
}

// balance forwards the RPC port of an address to the leader until stop is called.
func (c *enrolledCluster) balance(address string) (stop func() error) {
	host, target := c.Net.Host(address), c.Leader().Addr+":8300"
	listener, err := host.Listen(netip.MustParseAddrPort(address + ":8300"))
	c.check(err)
	forward := func(to io.WriteCloser, from io.Reader) {
		_, _ = io.Copy(to, from) // either side may reset the connection
		to.Close()
	}
	go func() {
		for front, err := listener.Accept(); err == nil; front, err = listener.Accept() {
			back, err := host.Dial(c.Context(), target)
			if err != nil {
				front.Close()
				continue
			}
			go forward(front, back)
			go forward(back, front)
		}
	}()
	return listener.Close
}

func TestClientEnrollsThroughALoadBalancer(t *testing.T) {
	runEnrolled(t, 1, 0, "", func(c *enrolledCluster) {
		const balancer = "10.0.0.100"
		defer c.balance(balancer)()
		c1 := c.newEnrolled("c1", false)
		c1.hcl = append(c1.hcl, c.defaultToken(), c.joinConfig(c1, balancer))
		covers := func(address string) bool {
			_, leaf := c.savedRecord(c1)
			return leaf.VerifyHostname(address) == nil
		}
		c.Net.Cut(c1.Addr, c.Leader().Addr)
		if c1.Start(); covers(balancer) || covers(c1.Addr) {
			c.Error("the certificate has an unverified address")
		}
		c.Heal()
		c.Eventually("the certificate has the host's address", func() bool { return covers(c1.Addr) })
		c.awaitWorking()

		c1.Quit()
		c.WaitStable()
		c.check(os.RemoveAll(c1.Cfg.DataDir()))
		c.Net.Cut(c1.Addr, c.Leader().Addr)
		if err := c.host(c1).Join(c.Context(), c.Founding.ClientToken); err == nil || !strings.Contains(err.Error(), "unverified") {
			c.Errorf("reusing the name through the load balancer alone: %v", err)
		}
		c.Heal()
		c1.Start()
		c.awaitWorking()
	})
}

func TestEnrolledNameIsReusedAtAnotherAddress(t *testing.T) {
	runEnrolled(t, 1, 0, "", func(c *enrolledCluster) {
		s1 := c.Leader()
		var created enrollment.CreatedToken
		c.Eventually("the token is created", func() bool {
			r := s1.Request("PUT", "/v1/operator/cluster/token", `{"Role": "client", "ReuseNames": true}`)
			return r.OK() && json.Unmarshal([]byte(r.Body), &created) == nil
		})
		c.Founding.ClientToken = created.Token
		c1 := c.joining("c1", false)
		c1.Start()
		for i, address := range []string{"10.0.0.98", "10.0.0.99"} {
			c.awaitWorking()
			c1.Quit()
			if c.Sleep(15 * time.Second); i > 0 { // gossip forgets who has left
				s1.Shutdown()
				s1.Start()
			}
			c.check(os.RemoveAll(c1.Cfg.DataDir()))
			c1.Addr = address
			c1.Start()
		}
		c.awaitWorking()
	})
}
