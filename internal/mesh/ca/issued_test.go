package ca

import (
	"crypto/x509"
	"net"
	"strings"
	"testing"
	"time"
)

func TestCheckIssued(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	newIssuer := func() *Issuer {
		root, err := Generate("11111111-2222-4333-8444-555555555555", time.Now())
		must(err)
		issuer, err := root.Root.Issuer(root.Authority.PrivateKey)
		must(err)
		return issuer
	}
	issuer, other := newIssuer(), newIssuer()
	text, _, err := NewLeafRequest("spiffe://x.consul/ns/default/dc/dc1/svc/web", "web.example.com")
	must(err)
	csr, err := parseCSR(text)
	must(err)
	requested, err := template(csr, csr.URIs[0], issuer.Cert, time.Hour)
	must(err)
	requested.PublicKey = csr.PublicKey
	for name, c := range map[string]struct {
		signer *Issuer
		change func(*x509.Certificate)
		want   string
	}{
		"unchanged":    {issuer, func(*x509.Certificate) {}, ""},
		"issuer":       {other, func(*x509.Certificate) {}, "issuer"},
		"key":          {issuer, func(c *x509.Certificate) { c.PublicKey = other.Cert.PublicKey }, "another key"},
		"CA":           {issuer, func(c *x509.Certificate) { c.IsCA = true }, "constraints"},
		"URI":          {issuer, func(c *x509.Certificate) { c.URIs = other.Cert.URIs }, "names"},
		"no DNS name":  {issuer, func(c *x509.Certificate) { c.DNSNames = nil }, "names"},
		"IP address":   {issuer, func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv6loopback} }, "names"},
		"common name":  {issuer, func(c *x509.Certificate) { c.Subject.CommonName = "a" }, "names"},
		"email":        {issuer, func(c *x509.Certificate) { c.EmailAddresses = []string{"a@example.com"} }, "SAN"},
		"only clients": {issuer, func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[:1] }, "clients and servers"},
	} {
		changed := *requested
		c.change(&changed)
		cert, err := c.signer.sign(&changed, changed.PublicKey)
		must(err)
		_, err = checkIssued(cert, issuer.Cert, requested, csr)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
