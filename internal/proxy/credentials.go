package proxy

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
)

// An identity is the SPIFFE ID of a service.
type identity struct{ trustDomain, datacenter, service string }

func (id identity) String() string {
	return "spiffe://" + id.trustDomain + "/ns/default/dc/" + url.PathEscape(id.datacenter) + "/svc/" + url.PathEscape(id.service)
}

var serviceID = regexp.MustCompile(`^spiffe://([^/@]+)/ns/default/dc/([^/?#]+)/svc/([^/?#]+)$`)

func identityOf(cert *x509.Certificate) (identity, error) {
	if len(cert.URIs) == 1 {
		if m := serviceID.FindStringSubmatch(cert.URIs[0].String()); m != nil {
			service, err := url.PathUnescape(m[3])
			return identity{strings.ToLower(m[1]), m[2], service}, err
		}
	}
	return identity{}, fmt.Errorf("certificate with URIs %v does not identify one service", cert.URIs)
}

// credentials are the proxy's certificate, the CA roots and the TLS settings of the mesh config entry.
type credentials struct {
	*leaf
	roots              *roots
	incoming, outgoing tlsSettings
	version            [sha256.Size]byte // changes with anything that an outbound handshake uses
}

var errCertificateExpired = errors.New("the proxy's certificate has expired: check its agent and ACL token")

// expired limits how long outdated intentions apply. A client need not check it.
func (c *credentials) expired() bool { return time.Now().After(c.certificate.Leaf.NotAfter) }

func loadCredentials(w *watchSet, service string) (*credentials, error) {
	l, leafErr := query[leaf]{path: "/v1/agent/connect/ca/leaf/" + service, prepare: parseLeaf}.latest(w)
	r, rootsErr := query[roots]{path: "/v1/agent/connect/ca/roots", prepare: parseRoots}.latest(w)
	mesh, meshErr := meshQuery().latest(w)
	if err := errors.Join(leafErr, rootsErr, meshErr); err != nil {
		return nil, err
	}
	return &credentials{
		leaf: l, roots: r, incoming: mesh.TLS.Incoming, outgoing: mesh.TLS.Outgoing,
		version: sha256.Sum256(fmt.Append(nil, l.CertPEM, r.version, mesh.TLS.Outgoing)),
	}, nil
}

type leaf struct {
	CertPEM, PrivateKeyPEM string

	certificate tls.Certificate
	id          identity
}

func parseLeaf(_ context.Context, l *leaf) (err error) {
	if l.certificate, err = tls.X509KeyPair([]byte(l.CertPEM), []byte(l.PrivateKeyPEM)); err == nil {
		l.id, err = identityOf(l.certificate.Leaf)
	}
	return err
}

type roots struct {
	TrustDomain string
	Roots       []struct {
		RootCert, ExternalTrustDomain string
		IntermediateCerts             []string
	}

	pool, intermediates *x509.CertPool
	trustDomains        []string // includes a datacenter's former trust domain while its root is listed
	version             [sha256.Size]byte
}

func parseRoots(_ context.Context, r *roots) error {
	if len(r.Roots) == 0 {
		return errors.New("the CA has no root certificate yet")
	}
	r.version = sha256.Sum256(fmt.Append(nil, r.TrustDomain, r.Roots))
	r.pool, r.intermediates, r.trustDomains = x509.NewCertPool(), x509.NewCertPool(), []string{strings.ToLower(r.TrustDomain)}
	for _, root := range r.Roots {
		// RootCert may continue with the chain of a company's CA, which also signs certificates outside the mesh.
		first, _ := pem.Decode([]byte(root.RootCert))
		if first == nil || !r.pool.AppendCertsFromPEM(pem.EncodeToMemory(first)) {
			return errors.New("invalid CA root certificate")
		}
		r.intermediates.AppendCertsFromPEM([]byte(strings.Join(root.IntermediateCerts, "\n")))
		r.trustDomains = append(r.trustDomains, strings.ToLower(root.ExternalTrustDomain)+".consul")
	}
	return nil
}

// verify checks a peer's certificate chain and trust domain, and returns its identity.
func (r *roots) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage) (identity, error) {
	if len(chain) == 0 {
		return identity{}, errors.New("peer sent no certificate")
	}
	options := x509.VerifyOptions{Roots: r.pool, Intermediates: r.intermediates.Clone(), KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return identity{}, err
	}
	id, err := identityOf(chain[0])
	if err == nil && !slices.Contains(r.trustDomains, id.trustDomain) {
		err = fmt.Errorf("%s is outside the trust domain %s", id, r.TrustDomain)
	}
	return id, err
}

// serverConfig returns the TLS configuration of one inbound connection. The handshake stores the client's ID in source.
func (c *credentials) serverConfig(source *identity) *tls.Config {
	config := c.incoming.config(c.certificate)
	config.ClientAuth = tls.RequireAnyClientCert
	config.VerifyConnection = func(state tls.ConnectionState) (err error) {
		if c.expired() {
			return errCertificateExpired
		}
		*source, err = c.roots.verify(state.PeerCertificates, x509.ExtKeyUsageClientAuth)
		return err
	}
	return config
}

// clientConfig returns a TLS configuration that accepts only the target's service in the target's datacenter.
func (c *credentials) clientConfig(t *target) *tls.Config {
	config := c.outgoing.config(c.certificate)
	config.ServerName = t.SNI
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c.certificate, nil }
	config.InsecureSkipVerify = true               // VerifyConnection checks the chain, and the SPIFFE ID in place of a host name
	service, datacenter := t.Service, t.Datacenter // a connection outlives its snapshot, and must not hold on to the target
	config.VerifyConnection = func(state tls.ConnectionState) error {
		id, err := c.roots.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth)
		if err == nil && (id.service != service || !strings.EqualFold(id.datacenter, datacenter)) {
			err = fmt.Errorf("expected service %s in %s, but the certificate is for %s", service, datacenter, id)
		}
		return err
	}
	return config
}

type tlsSettings struct {
	TLSMinVersion, TLSMaxVersion string
	CipherSuites                 []string
}

// config never enables a version below TLS 1.2 or an insecure cipher suite. If the settings permit nothing else,
// handshakes fail.
func (s tlsSettings) config(certificate tls.Certificate) *tls.Config {
	versions := map[string]uint16{"TLSv1_0": tls.VersionTLS10, "TLSv1_1": tls.VersionTLS11, "TLSv1_2": tls.VersionTLS12, "TLSv1_3": tls.VersionTLS13}
	config := &tls.Config{
		Certificates: []tls.Certificate{certificate}, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
		MinVersion: max(versions[s.TLSMinVersion], tls.VersionTLS12), MaxVersion: versions[s.TLSMaxVersion],
	}
	if len(s.CipherSuites) > 0 {
		config.CipherSuites = []uint16{} // nil would mean the defaults
		for _, suite := range tls.CipherSuites() {
			if slices.Contains(s.CipherSuites, suite.Name) {
				config.CipherSuites = append(config.CipherSuites, suite.ID)
			}
		}
	}
	return config
}
