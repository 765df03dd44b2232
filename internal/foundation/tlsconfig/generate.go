package tlsconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/url"
	"time"

	"lictor/internal/foundation/pki"
)

// A Pair is a PEM-encoded certificate and private key.
type Pair struct{ Cert, Key []byte }

// CAOptions configures NewCA.
type CAOptions struct {
	CommonName string        // "" means "Consul Agent CA" and the serial number
	Valid      time.Duration // validity period, from now
	Backdate   time.Duration // validity before now; 0 means one minute
	URI        *url.URL      // optional URI SAN
	// Names are the permitted DNS domains (a name constraint). Empty permits all.
	Names []string
}

// NewCA generates a self-signed CA certificate and its key.
func NewCA(o CAOptions) (Pair, error) {
	serial := pki.NewSerial()
	if o.CommonName == "" {
		o.CommonName = fmt.Sprintf("Consul Agent CA %d", serial)
	}
	t := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: o.CommonName},
		NotBefore: time.Now().Add(-cmp.Or(o.Backdate, backdate)), NotAfter: time.Now().Add(o.Valid),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature, BasicConstraintsValid: true, IsCA: true,
	}
	if o.URI != nil {
		t.URIs = []*url.URL{o.URI}
	}
	if len(o.Names) > 0 {
		t.PermittedDNSDomainsCritical, t.PermittedDNSDomains = true, o.Names
	}
	return sign(t, nil)
}

// backdate is subtracted from NotBefore to allow for clock skew.
const backdate = time.Minute

// LeafOptions configures Issue.
type LeafOptions struct {
	CommonName string
	Names      []string
	Addresses  []net.IP
	Usages     []x509.ExtKeyUsage // empty permits any usage
	Valid      time.Duration      // validity period, from now
}

// Issue generates a key and a leaf certificate signed by ca. It fails if the certificate would not verify.
func Issue(ca Pair, o LeafOptions) (Pair, error) {
	parents, err := Parse(ca.Cert)
	if err != nil {
		return Pair{}, fmt.Errorf("CA certificate: %w", err)
	}
	caPair, err := tls.X509KeyPair(ca.Cert, ca.Key)
	if err != nil {
		return Pair{}, fmt.Errorf("CA private key: %w", err)
	}
	if !parents[0].IsCA {
		return Pair{}, errors.New("signing certificate is not a CA certificate")
	}
	t := &x509.Certificate{
		SerialNumber: pki.NewSerial(), Subject: pkix.Name{CommonName: o.CommonName}, DNSNames: o.Names, IPAddresses: o.Addresses,
		NotBefore: time.Now().Add(-backdate), NotAfter: time.Now().Add(o.Valid), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment, ExtKeyUsage: o.Usages,
	}
	pair, err := sign(t, &caPair)
	if err != nil {
		return Pair{}, err
	}
	leaf, err := Parse(pair.Cert)
	if err != nil {
		return Pair{}, err
	}
	if _, err := leaf[0].Verify(x509.VerifyOptions{Roots: pool(parents[:1]), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
		return Pair{}, fmt.Errorf("CA may not sign this certificate: %w", err)
	}
	return pair, nil
}

// sign generates a key and its certificate. A nil ca makes it self-signed.
func sign(t *x509.Certificate, ca *tls.Certificate) (Pair, error) {
	key, keyPEM, err := pki.NewKey()
	if err != nil {
		return Pair{}, err
	}
	if t.SubjectKeyId, err = pki.KeyID(key.Public()); err != nil {
		return Pair{}, err
	}
	if ca == nil {
		ca = &tls.Certificate{Leaf: t, PrivateKey: key}
	}
	t.AuthorityKeyId = ca.Leaf.SubjectKeyId
	cert, err := pki.Sign(t, ca.Leaf, key.Public(), ca.PrivateKey)
	return Pair{[]byte(cert), []byte(keyPEM)}, err
}

// AgentLeaf returns the certificate options for a "server", "client" or "cli" in a datacenter. The caller must set Valid.
func AgentLeaf(kind, datacenter, domain string) LeafOptions {
	name := kind + "." + datacenter + "." + domain
	l := LeafOptions{CommonName: name, Names: []string{name, "localhost"}}
	switch kind {
	case "server":
		l.Usages = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
		l.Addresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	case "client":
		l.Usages = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
		l.Addresses = []net.IP{net.IPv4(127, 0, 0, 1)}
	}
	return l
}
