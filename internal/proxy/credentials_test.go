package proxy

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestVerifyPeer(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keys := map[*x509.Certificate]ed25519.PrivateKey{}
	// issue returns a CA certificate if path is empty, and a root if parent is nil.
	issue := func(parent *x509.Certificate, domain, path string, ttl time.Duration) *x509.Certificate {
		public, key, err := ed25519.GenerateKey(nil)
		must(err)
		template := &x509.Certificate{Subject: pkix.Name{CommonName: fmt.Sprint(len(keys))}, IsCA: path == "", BasicConstraintsValid: true,
			URIs: []*url.URL{{Scheme: "spiffe", Host: domain, Path: path}}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(ttl)}
		if parent == nil {
			parent, keys[template] = template, key
		}
		der, err := x509.CreateCertificate(rand.Reader, template, parent, public, keys[parent])
		must(err)
		cert, err := x509.ParseCertificate(der)
		must(err)
		keys[cert] = key
		return cert
	}
	encode := func(c *x509.Certificate) []byte {
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
	}
	const domain, web = "new.consul", "/ns/default/dc/dc1/svc/web"
	company := issue(nil, domain, "", time.Hour)
	root := issue(company, domain, "", time.Hour)
	listed, unlisted, service := issue(root, domain, "", time.Hour), issue(root, domain, "", time.Hour), issue(root, domain, web, time.Hour)
	var r roots
	must(json.Unmarshal(fmt.Appendf(nil, `{"TrustDomain":%q,"Roots":[{"ExternalTrustDomain":"old","RootCert":%q,"IntermediateCerts":[%q]}]}`,
		domain, append(encode(root), encode(company)...), encode(listed)), &r))
	must(parseRoots(t.Context(), &r))

	for _, ttl := range []time.Duration{time.Hour, -time.Minute} {
		c := &credentials{leaf: &leaf{certificate: tls.Certificate{Leaf: issue(root, domain, web, ttl)}}, roots: &r}
		err := c.serverConfig(new(identity)).VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{service}})
		if (err == nil) != (ttl > 0) {
			t.Errorf("inbound connection to a proxy whose certificate expires in %s: %v", ttl, err)
		}
	}

	type certs = []*x509.Certificate
	for name, c := range map[string]struct {
		chain certs
		err   string
	}{
		"intermediate from the agent": {certs{issue(listed, domain, web, time.Hour)}, ""},
		"intermediate from the peer":  {certs{issue(unlisted, domain, web, time.Hour), unlisted}, ""},
		"former trust domain":         {certs{issue(root, "old.consul", web, time.Hour)}, ""},
		"missing intermediate":        {certs{issue(unlisted, domain, web, time.Hour)}, "unknown authority"},
		"signed by a service":         {certs{issue(service, domain, web, time.Hour), service}, "unknown authority"},
		"signed by the company's CA":  {certs{issue(company, domain, web, time.Hour)}, "unknown authority"},
		"foreign trust domain":        {certs{issue(root, "other.consul", web, time.Hour)}, "outside the trust domain"},
		"expired":                     {certs{issue(root, domain, web, -time.Minute)}, "expired"},
		"agent certificate":           {certs{issue(root, domain, "/agent/client/dc/dc1/id/web", time.Hour)}, "does not identify one service"},
	} {
		id, err := r.verify(c.chain, x509.ExtKeyUsageClientAuth)
		if (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) || err == nil && id.service != "web" {
			t.Errorf("%s: got %v, %v; want error %q", name, id, err, c.err)
		}
	}
}
