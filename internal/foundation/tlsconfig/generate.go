package tlsconfig

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"time"
)

// A Pair is a PEM-encoded certificate and private key.
type Pair struct{ Cert, Key []byte }

// CAOptions configures NewCA.
type CAOptions struct {
	CommonName string        // "" means "Consul Agent CA" and the serial number
	Valid      time.Duration // validity period, from now
	URI        *url.URL      // optional URI SAN
	// Names are the permitted DNS domains (a name constraint). Empty permits all.
	Names []string
}

// NewCA generates a self-signed CA certificate and its key.
func NewCA(o CAOptions) (Pair, error) {
	key, serial, err := newKeyAndSerial()
	if err != nil {
		return Pair{}, err
	}
	id, err := keyID(key.Public())
	if err != nil {
		return Pair{}, err
	}
	if o.CommonName == "" {
		o.CommonName = fmt.Sprintf("Consul Agent CA %d", serial)
	}
	t := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: o.CommonName}, NotBefore: time.Now().Add(-backdate), NotAfter: time.Now().Add(o.Valid),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature, BasicConstraintsValid: true, IsCA: true,
		SubjectKeyId: id, AuthorityKeyId: id,
	}
	if o.URI != nil {
		t.URIs = []*url.URL{o.URI}
	}
	if len(o.Names) > 0 {
		t.PermittedDNSDomainsCritical, t.PermittedDNSDomains = true, o.Names
	}
	return sign(t, t, key, key)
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
	parent := parents[0]
	if !parent.IsCA {
		return Pair{}, errors.New("signing certificate is not a CA certificate")
	}
	caKey, ok := caPair.PrivateKey.(crypto.Signer)
	if !ok {
		return Pair{}, errors.New("CA private key does not support signing")
	}
	key, serial, err := newKeyAndSerial()
	if err != nil {
		return Pair{}, err
	}
	id, err := keyID(key.Public())
	if err != nil {
		return Pair{}, err
	}
	t := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: o.CommonName}, DNSNames: o.Names, IPAddresses: o.Addresses,
		NotBefore: time.Now().Add(-backdate), NotAfter: time.Now().Add(o.Valid), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment, ExtKeyUsage: o.Usages,
		SubjectKeyId: id, AuthorityKeyId: parent.SubjectKeyId,
	}
	pair, err := sign(t, parent, key, caKey)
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

func newKeyAndSerial() (*ecdsa.PrivateKey, *big.Int, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("generate a key: %w", err)
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, nil, fmt.Errorf("choose a serial number: %w", err)
	}
	return key, serial, nil
}

// keyID returns the subject key identifier: the SHA-256 hash of the public key.
func keyID(key crypto.PublicKey) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode a public key: %w", err)
	}
	sum := sha256.Sum256(der)
	return sum[:], nil
}

func sign(template, parent *x509.Certificate, key *ecdsa.PrivateKey, signer crypto.Signer) (Pair, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		return Pair{}, fmt.Errorf("sign a certificate: %w", err)
	}
	keyDER, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return Pair{}, fmt.Errorf("encode a key: %w", err)
	}
	var p Pair
	p.Cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	p.Key = pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER})
	return p, nil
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
