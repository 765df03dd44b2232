//go:build e2e && linux

package envoy

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/foundation/pki"
)

// A companyCA is a company's root, or a CA that the root has signed.
type companyCA struct {
	cert             *x509.Certificate
	key              crypto.Signer
	chainPEM, keyPEM string
}

// newCompanyCA returns a root if parent is nil.
func newCompanyCA(t *testing.T, name string, parent *companyCA) *companyCA {
	key, keyPEM, err := pki.NewKey()
	must(t, err)
	template := &x509.Certificate{SerialNumber: pki.NewSerial(), Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(5, 0, 0), KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign}
	if parent == nil {
		parent = &companyCA{cert: template, key: key}
	}
	text, err := pki.Sign(template, parent.cert, key.Public(), parent.key)
	must(t, err)
	cert, err := pki.ParseCertificate(text)
	must(t, err)
	return &companyCA{cert: cert, key: key, chainPEM: text + parent.chainPEM, keyPEM: keyPEM}
}

// sign returns an identity that presents the CA's certificate after its own.
func (c *companyCA) sign(t *testing.T, uris ...string) identity {
	id := newIdentity(t, c.cert, c.key, uris...)
	id.Certificate = append(id.Certificate, c.cert.Raw)
	return id
}

// One company has signed the CAs of both clusters, and a third one.
func TestPeerCompanyCertificatesStayOut(t *testing.T) {
	forEach(t, map[string]bool{"default_deny": false, "default_allow": true}, func(t *testing.T, defaultAllow bool) {
		company := newCompanyCA(t, "company", nil)
		sibling := newCompanyCA(t, "sibling", company)
		p := startPeering(t, peerOptions{defaultAllow: defaultAllow, company: company})
		awaitAllowed(t, p.startWeb().dial, allProtocols()...)
		awaitAllowed(t, p.fromWest("web"), allProtocols()...)
		awaitAllowed(t, p.fromEast("web"), allProtocols()...)

		local, remote := p.east.serviceID("web"), p.west.serviceID("web")
		for name, ca := range map[string]*companyCA{"the company": company, "a sibling CA": sibling} {
			requireRefused(t, name+" signs west's web", ca.sign(t, remote).through(p.east, "west"), allProtocols()...)
			requireRefused(t, name+" signs west's web at the sidecar", ca.sign(t, remote).asPeerAt(p.east, "west", p.services), allProtocols()...)
			requireRefused(t, name+" signs east's web", ca.sign(t, local).at(p.east, p.services), allProtocols()...)
			requireRefused(t, name+" signs east's gateway", ca.sign(t, p.east.gatewayID()).at(p.east, p.services), claiming("west", remote))
			requireRefused(t, name+" signs a laptop", ca.sign(t).at(p.east, p.services), allProtocols()...)
		}
		requireRefused(t, "west signs east's web", p.west.ca.sign(t, local).at(p.east, p.services), allProtocols()...)
		requireRefused(t, "east signs west's web", p.east.ca.sign(t, remote).through(p.east, "west"), allProtocols()...)
	})
}

// A TLS server stands in for east's mesh gateway, and for the service behind it.
func TestPeerCompanyCertificateServesNoImport(t *testing.T) {
	t.Parallel()
	company := newCompanyCA(t, "company", nil)
	p := peering{east: startPeer(t, "east", peerOptions{company: company}), west: startPeer(t, "west", peerOptions{company: company})}
	p.east.accept(p.west)
	var presented atomic.Pointer[identity]
	presented.Store(new(p.east.service("db")))
	p.east.put("agent/service/register", object{"Kind": "mesh-gateway", "Name": "mesh", "Address": "127.0.0.1", "Port": startTLSGreeter(t, &presented)})
	p.east.startSidecar(instance{service: "db"})
	p.east.export([]string{"west"}, "db")
	web := p.west.startSidecar(instance{service: "web", upstreams: peerUpstreams("east", "db")})
	eventually(t, "web accepts a certificate of east's CA", func() error { return readGreeting(web.dial) })

	for name, ca := range map[string]*companyCA{"the company": company, "a sibling CA": newCompanyCA(t, "sibling", company), "west": p.west.ca} {
		presented.Store(new(ca.sign(t, p.east.serviceID("db"))))
		if readGreeting(web.dial) == nil {
			t.Errorf("web accepts a certificate for east's db that %s has signed", name)
		}
	}
	must(t, atLeast(p.west.sum(web.Envoy, `^cluster\..*\.ssl\.fail_verify_error$`), 3))
}

// startTLSGreeter starts a server that presents the current certificate and sends a greeting. It returns its port.
func startTLSGreeter(t *testing.T, presented *atomic.Pointer[identity]) int {
	a := new(application)
	l := tls.NewListener(a.listen(t), &tls.Config{SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return (*tls.Certificate)(presented.Load()), nil }})
	go func() { // returns when the test ends
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			io.WriteString(conn, greeting)
			conn.Close()
		}
	}()
	return a.port
}
