package ca_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"net/url"
	"strings"
	"testing"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
	"lictor/internal/rpc"
)

func TestLeaf(t *testing.T) {
	s := newSigner(t)
	var before uint64
	for _, name := range []string{"web", "a/b c", "web"} {
		terms, _, err := s.Terms(s.Log.DB().Read(), acl.AllowAll(), &ca.ForService{Service: name})
		if err != nil {
			t.Fatal(err)
		}
		csr, _, err := ca.NewLeafRequest(terms.URI)
		if err != nil {
			t.Fatal(err)
		}
		l, err := s.SignLeaf(t.Context(), acl.AllowAll(), &ca.LeafRequest{Service: name, CSR: csr})
		if err != nil {
			t.Fatal(err)
		}
		if l.ModifyIndex <= before || l.CreateIndex != l.ModifyIndex || l.Root != terms.Root || l.Service != name {
			t.Errorf("after %d: %+v", before, l)
		}
		before = l.ModifyIndex
		c := leafOf(t, &ca.Signed{Cert: l.CertPEM})
		if len(c.URIs) != 1 || c.URIs[0].String() != terms.URI || l.ServiceURI != terms.URI || ca.ServiceOf(terms.URI) != name || c.IsCA {
			t.Errorf("%s: %v, %s", name, c.URIs, terms.URI)
		}
		if !c.NotAfter.Equal(l.ValidBefore) || !c.NotBefore.Equal(l.ValidAfter) || strings.ReplaceAll(l.SerialNumber, ":", "") == "" {
			t.Errorf("%+v", l)
		}
	}
}

// SignLeaf requires service:write and a CSR whose only SAN is the service's URI.
func TestInvalidLeafRequestsAreRejected(t *testing.T) {
	s := newSigner(t)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	webID, dbID := ca.ServiceID(cluster+".consul", "dc1", "web"), ca.ServiceID(cluster+".consul", "dc1", "db")
	request := func(change func(*x509.CertificateRequest)) *ca.LeafRequest {
		c := &x509.CertificateRequest{URIs: []*url.URL{webID}}
		change(c)
		der, err := x509.CreateCertificateRequest(rand.Reader, c, key)
		if err != nil {
			t.Fatal(err)
		}
		return &ca.LeafRequest{Service: "web", CSR: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))}
	}
	good := request(func(*x509.CertificateRequest) {})
	if _, err := s.SignLeaf(t.Context(), acl.AllowAll(), good); err != nil {
		t.Fatal(err)
	}
	if _, err := s.SignLeaf(t.Context(), acl.DenyAll(), good); rpc.CodeOf(err) != rpc.PermissionDenied {
		t.Errorf("without service:write: %v", err)
	}
	for name, uris := range map[string][]*url.URL{
		"no URI": nil, "two": {webID, dbID}, "twice the same": {webID, webID}, "another service": {dbID},
		"an agent":             {ca.AgentID(cluster+".consul", "dc1", "web")},
		"another datacenter":   {ca.ServiceID(cluster+".consul", "dc2", "web")},
		"another trust domain": {ca.ServiceID("x.consul", "dc1", "web")},
	} {
		if _, err := s.SignLeaf(t.Context(), acl.AllowAll(), request(func(c *x509.CertificateRequest) { c.URIs = uris })); rpc.CodeOf(err) != rpc.Invalid {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := s.SignLeaf(t.Context(), acl.AllowAll(), request(func(c *x509.CertificateRequest) { c.DNSNames = []string{"web"} })); rpc.CodeOf(err) != rpc.Invalid {
		t.Errorf("a name: %v", err)
	}
}

func TestServiceOf(t *testing.T) {
	for id, want := range map[string]string{
		"spiffe://x.consul/ns/default/dc/dc1/svc/web":      "web",
		"spiffe://x.consul/ns/default/dc/dc1/svc/a%2Fb":    "a/b",
		"spiffe://x.consul/ns/default/dc/dc1/svc/web/more": "",
		"spiffe://x.consul/ns/other/dc/dc1/svc/web":        "",
		"spiffe://x.consul/agent/client/dc/dc1/id/n1":      "",
		"spiffe://x.consul/ns/default/dc/dc1/svc/web?a=b":  "",
		"spiffe:///ns/default/dc/dc1/svc/web":              "",
		"https://x.consul/ns/default/dc/dc1/svc/web":       "",
		"spiffe://u@x.consul/ns/default/dc/dc1/svc/web":    "",
		"nonsense": "", "": "", "spiffe://x.consul": "", "%": "",
	} {
		if got := ca.ServiceOf(id); got != want {
			t.Errorf("ServiceOf(%q) = %q, want %q", id, got, want)
		}
	}
}

// Signing is rate limited as configured.
func TestSignRate(t *testing.T) {
	s := newSigner(t)
	csr, _, err := ca.NewLeafRequest(ca.ServiceID(cluster+".consul", "dc1", "web").String())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		config  string
		refuses bool
	}{{`{"CSRMaxPerSecond": 0.001}`, true}, {`{"CSRMaxPerSecond": 0}`, false}, {`{"csr_max_per_second": 0.001, "csr_max_concurrent": 1}`, false}, {`{"CSRMaxPerSecond": 2, "CSRMaxConcurrent": null}`, true}} {
		if _, err := s.SetSettings(t.Context(), acl.AllowAll(), &ca.Change{Provider: "consul", Config: c.config}); err != nil {
			t.Fatal(err)
		}
		refused := false
		for range 20 {
			_, err := s.SignLeaf(t.Context(), acl.AllowAll(), &ca.LeafRequest{Service: "web", CSR: csr})
			if err != nil && rpc.CodeOf(err) != rpc.Limited {
				t.Fatal(err)
			}
			refused = refused || err != nil
		}
		if refused != c.refuses {
			t.Errorf("%s: refused %v", c.config, refused)
		}
	}
}
