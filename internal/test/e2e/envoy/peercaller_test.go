//go:build e2e && linux

package envoy

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"net/url"
	"slices"
	"testing"
	"time"

	"lictor/internal/foundation/pki"
	"lictor/internal/test/kit/proccluster"
)

type caRoot struct {
	RootCert string
	Active   bool
}

type caRoots struct {
	TrustDomain string
	Roots       []caRoot
}

func (p *peer) roots() (roots caRoots) {
	p.t.Helper()
	must(p.t, p.Call("GET", "/v1/connect/ca/roots", nil, &roots))
	return roots
}

func (p *peer) activeRoot() *x509.Certificate {
	p.t.Helper()
	all := p.roots().Roots
	root, err := pki.ParseCertificate(all[slices.IndexFunc(all, func(r caRoot) bool { return r.Active })].RootCert)
	must(p.t, err)
	return root
}

func (p *peer) rotateRoot() {
	p.t.Helper()
	key, keyPEM, err := pki.NewKey()
	must(p.t, err)
	old, serial := p.activeRoot(), pki.NewSerial()
	template := &x509.Certificate{SerialNumber: serial, Subject: pkix.Name{CommonName: "root " + serial.String()}, URIs: old.URIs,
		NotBefore: old.NotBefore, NotAfter: old.NotAfter, KeyUsage: old.KeyUsage, IsCA: true, BasicConstraintsValid: true}
	root, err := pki.Sign(template, template, key.Public(), key)
	must(p.t, err)
	p.put("connect/ca/configuration", object{"Provider": "consul", "Config": object{"PrivateKey": keyPEM, "RootCert": root}})
	p.caKey = key
}

// awaitActiveRoot waits until the proxy of each service presents a certificate from the active root.
func (p *peer) awaitActiveRoot(dial caller, names ...string) {
	p.t.Helper()
	root := p.activeRoot()
	for _, name := range names {
		eventually(p.t, "the proxy of "+name+" has a new certificate", func() error {
			leaf, err := certificate(dial, name)
			if err == nil && !bytes.Equal(leaf.AuthorityKeyId, root.SubjectKeyId) {
				return errors.New("it has an old one")
			}
			return err
		})
	}
}

func (p *peer) serviceID(name string) string {
	return "spiffe://" + p.trustDomain + "/ns/default/dc/dc1/svc/" + name
}

func (p *peer) gatewayID() string { return "spiffe://" + p.trustDomain + "/gateway/mesh/dc/dc1" }

// An identity is a client certificate. Its callers have no sidecar, and trust any server.
type identity tls.Certificate

// sign uses the cluster's CA key directly, so it also issues what the CA would refuse.
func (p *peer) sign(uris ...string) identity {
	p.t.Helper()
	return newIdentity(p.t, p.activeRoot(), p.caKey, uris...)
}

func newIdentity(t *testing.T, issuer *x509.Certificate, issuerKey crypto.Signer, uris ...string) identity {
	t.Helper()
	key, _, err := pki.NewKey()
	must(t, err)
	template := &x509.Certificate{SerialNumber: pki.NewSerial(), NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(time.Hour),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}}
	for _, text := range uris {
		uri, err := url.Parse(text)
		must(t, err)
		template.URIs = append(template.URIs, uri)
	}
	text, err := pki.Sign(template, issuer, key.Public(), issuerKey)
	must(t, err)
	leaf, err := pki.ParseCertificate(text)
	must(t, err)
	return identity{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}
}

func (p *peer) service(name string) identity { return p.sign(p.serviceID(name)) }

func (id identity) dial(address, sni string) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: proccluster.Timeout}, "tcp", address, &tls.Config{ServerName: sni, InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return (*tls.Certificate)(&id), nil }})
}

func (p *peer) externalSNI(service, consumer string) string {
	return service + ".default.default." + consumer + ".external." + p.trustDomain
}

func (p *peer) internalSNI(service string) string {
	return service + ".default.dc1.internal." + p.trustDomain
}

// through calls a cluster's mesh gateway, with the server names of one of its peers.
func (id identity) through(to *peer, consumer string) caller {
	return func(service string) (net.Conn, error) {
		return id.dial(to.gateway.public, to.externalSNI(service, consumer))
	}
}

// at calls a cluster's proxies directly, as its own services do.
func (id identity) at(to *peer, proxies map[string]*proxy) caller {
	return func(service string) (net.Conn, error) {
		return id.dial(proxies[service].public, to.internalSNI(service))
	}
}

// asPeerAt calls a cluster's proxies directly, with the server names of one of its peers.
func (id identity) asPeerAt(to *peer, consumer string, proxies map[string]*proxy) caller {
	return func(service string) (net.Conn, error) {
		return id.dial(proxies[service].public, to.externalSNI(service, consumer))
	}
}

// fromWest returns a service of west that calls through east's gateway.
func (p peering) fromWest(name string) caller { return p.west.service(name).through(p.east, "west") }

// fromEast returns a service of east that calls its sidecars.
func (p peering) fromEast(name string) caller { return p.east.service(name).at(p.east, p.services) }

// to returns a caller that reaches one service, whichever the protocol names.
func (dial caller) to(service string) caller {
	return func(string) (net.Conn, error) { return dial(service) }
}

func plaintext(address string) caller {
	return func(string) (net.Conn, error) { return net.Dial("tcp", address) }
}

// requireRefused tries each protocol once. Call it after an allowed call has shown that the proxies are configured.
func requireRefused(t *testing.T, what string, dial caller, protocols ...protocol) {
	t.Helper()
	for _, p := range protocols {
		if p.once(dial) == nil {
			t.Errorf("%s: %s got through", what, p.name)
		}
	}
}

// awaitRefused is awaitDenied for a refusal of any kind, such as a failed handshake.
func awaitRefused(t *testing.T, dial caller, protocols ...protocol) {
	t.Helper()
	for _, p := range protocols {
		eventually(t, p.name+": a new connection fails", proccluster.True(func() bool { return p.once(dial) != nil }))
	}
}

// awaitServedBy waits until a request succeeds, and a particular application has served it.
func awaitServedBy(t *testing.T, dial caller, p protocol, app *application) {
	t.Helper()
	eventually(t, "the expected instance serves a call", func() error {
		before := app.served.Load()
		return errors.Join(p.once(dial), atLeast(app.served.Load(), before+1))
	})
}
