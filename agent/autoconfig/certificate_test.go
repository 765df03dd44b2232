package autoconfig

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"log/slog"
	"net/url"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/atrest"
)

const testDomain = "11111111-2222-3333-4444-555555555555.consul"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A copyingCA copies all names from the CSR, as Vault does. Only its intermediate names the trust domain.
type copyingCA struct {
	key                *ecdsa.PrivateKey // of both certificates
	root, intermediate *x509.Certificate
	requests           int
}

func newCopyingCA(root x509.Certificate) *copyingCA {
	c := &copyingCA{key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
	root.Subject, root.IsCA, root.BasicConstraintsValid = pkix.Name{CommonName: "root"}, true, true
	c.root = c.issue(&root, &root, c.key.Public())
	c.intermediate = c.issue(&x509.Certificate{Subject: pkix.Name{CommonName: "intermediate"}, IsCA: true, BasicConstraintsValid: true,
		URIs: []*url.URL{{Scheme: "spiffe", Host: testDomain}}}, c.root, c.key.Public())
	return c
}

func (c *copyingCA) issue(t, parent *x509.Certificate, key any) *x509.Certificate {
	t.NotBefore, t.NotAfter = time.Now().Add(-time.Minute), time.Now().Add(time.Hour)
	return must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, t, parent, key, c.key))))
}

func (c *copyingCA) sign(text string) (*response, error) {
	c.requests++
	block, _ := pem.Decode([]byte(text))
	csr := must(x509.ParseCertificateRequest(block.Bytes))
	leaf := c.issue(&x509.Certificate{URIs: csr.URIs, DNSNames: csr.DNSNames, IPAddresses: csr.IPAddresses}, c.intermediate, csr.PublicKey)
	encode := func(c *x509.Certificate) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
	}
	return &response{Cert: encode(leaf) + encode(c.intermediate), Roots: []string{encode(c.root)}}, nil
}

func testClient(dir string) *Client {
	return NewClient(ClientConfig{NodeName: "n1", Datacenter: "dc1", Domain: "consul.", DataDir: dir, Keyring: &atrest.Keyring{},
		Log: slog.New(slog.DiscardHandler), AgentToken: func() string { return "agent" }, Timeout: time.Minute,
		Discover: func(_ context.Context, addresses []string) ([]string, error) { return addresses, nil }})
}

func TestNameConstraints(t *testing.T) {
	for name, c := range map[string]struct {
		root     x509.Certificate
		requests int
		want     string // the trust domain, or a part of the error
	}{
		"none":                 {x509.Certificate{}, 1, "dummy.trustdomain"},
		"URI":                  {x509.Certificate{PermittedURIDomains: []string{".consul"}}, 2, testDomain},
		"DNS":                  {x509.Certificate{PermittedDNSDomains: []string{"consul", "localhost"}}, 2, testDomain},
		"DNS without loopback": {x509.Certificate{PermittedDNSDomains: []string{"consul"}}, 2, `"localhost"`},
	} {
		authority := newCopyingCA(c.root)
		resp, err := testClient("").obtain(authority.sign)
		var got string
		if err != nil {
			got = err.Error()
		} else {
			got = must(resp.granted()).Pair.Leaf.URIs[0].Host
		}
		if !strings.Contains(got, c.want) || authority.requests != c.requests {
			t.Errorf("%s: %s after %d requests", name, got, authority.requests)
		}
	}
}

func TestSecondRequestFails(t *testing.T) {
	for usable, root := range map[bool]x509.Certificate{
		true: {PermittedDNSDomains: []string{"consul", "localhost"}}, false: {PermittedURIDomains: []string{".consul"}},
	} {
		authority := newCopyingCA(root)
		_, err := testClient("").obtain(func(csr string) (*response, error) {
			if authority.requests > 0 {
				return nil, errors.New("rate limit")
			}
			return authority.sign(csr)
		})
		if (err == nil) != usable {
			t.Errorf("first certificate is usable: %t, error: %v", usable, err)
		}
	}
}

func TestPersistedCertificateMustMatch(t *testing.T) {
	dir := t.TempDir()
	first := testClient(dir)
	if err := first.persist(must(first.obtain(newCopyingCA(x509.Certificate{}).sign))); err != nil {
		t.Fatal(err)
	}
	if mode := must(os.Stat(CertPath(dir))).Mode(); mode != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("mode %s", mode)
	}
	if _, err := testClient(dir).persistedCert(time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, offset := range []time.Duration{-time.Hour, 2 * time.Hour} {
		if _, err := testClient(dir).persistedCert(time.Now().Add(offset)); err == nil {
			t.Errorf("used at %s", offset)
		}
	}
	for name, change := range map[string]func(*ClientConfig){
		"node":       func(c *ClientConfig) { c.NodeName = "n2" },
		"datacenter": func(c *ClientConfig) { c.Datacenter = "dc2" },
		"domain":     func(c *ClientConfig) { c.Domain = "other" },
		"dns_san":    func(c *ClientConfig) { c.Auto.Encrypt.DNSSAN = []string{"a.example.com"} },
		"ip_san":     func(c *ClientConfig) { c.Auto.Encrypt.IPSAN = []string{"10.0.0.1"} },
	} {
		ac := testClient(dir)
		change(&ac.cfg)
		if _, err := ac.persistedCert(time.Now()); err == nil {
			t.Errorf("used after a change of %s", name)
		}
	}
}
