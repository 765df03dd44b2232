package ca

import (
	"crypto"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"math/big"
	"net/url"
	"strings"
	"time"

	"lictor/internal/foundation/pki"
)

// rootTTL is the default lifetime of a root: ten years, as in Consul.
const rootTTL = 87600 * time.Hour

// firstSerial is the serial number of a generated root.
const firstSerial = 7

const caKeyUsage = x509.KeyUsageCertSign | x509.KeyUsageCRLSign | x509.KeyUsageDigitalSignature

// Generate creates a root with the default settings for the cluster with this ID.
func Generate(clusterID string, now time.Time) (*Initialize, error) {
	return defaultConfig().root(clusterID, now)
}

// root returns the configured root, generating the key and certificate unless they are supplied.
func (f *providerConfig) root(clusterID string, now time.Time) (*Initialize, error) {
	if f.cert != "" {
		return suppliedRoot(f.cert, f.key, clusterID, now)
	}
	key, keyPEM, err := f.privateKey()
	if err != nil {
		return nil, err
	}
	keyID, err := pki.KeyID(key.Public())
	if err != nil {
		return nil, err
	}
	t := &x509.Certificate{
		SerialNumber: big.NewInt(firstSerial), Subject: caName("pri", keyID, clusterID),
		URIs:      []*url.URL{{Scheme: "spiffe", Host: TrustDomain(clusterID)}},
		NotBefore: now.Add(-clockSkew), NotAfter: now.Add(f.RootTTL),
		KeyUsage: caKeyUsage, BasicConstraintsValid: true, IsCA: true, SubjectKeyId: keyID, AuthorityKeyId: keyID,
	}
	signed, err := pki.Sign(t, t, key.Public(), key)
	if err != nil {
		return nil, err
	}
	cert, err := pki.ParseCertificate(signed)
	if err != nil {
		return nil, fmt.Errorf("parse root certificate: %w", err)
	}
	return describeRoot(cert, keyPEM, clusterID)
}

func (f *providerConfig) privateKey() (crypto.Signer, string, error) {
	if f.key == "" {
		return f.spec.generate()
	}
	key, err := parseKey(f.key)
	return key, f.key, err
}

// caName is unique per key, because TLS libraries look up issuers by name.
func caName(role string, keyID []byte, clusterID string) pkix.Name {
	return pkix.Name{CommonName: fmt.Sprintf("%s-%.4x.consul.ca.%.8s.consul", role, keyID, clusterID)}
}

// describeRoot builds the rows for a root certificate and its key.
func describeRoot(cert *x509.Certificate, keyPEM, clusterID string) (*Initialize, error) {
	kind, bits := KeyType(cert.PublicKey)
	if kind == "" || checkKeyStrength(cert.PublicKey) != nil {
		return nil, fmt.Errorf("PrivateKey must be ECDSA of 256 bits or more, or RSA of %d bits or more", minRSA)
	}
	id, keyID := sha1.Sum(cert.Raw), sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return &Initialize{
		Root: Root{
			ID: colonHex(id[:]), Name: "Consul CA Primary Cert", SerialNumber: cert.SerialNumber.Uint64(), SigningKeyID: colonHex(keyID[:]),
			ExternalTrustDomain: clusterID, NotBefore: cert.NotBefore, NotAfter: cert.NotAfter,
			RootCert: pki.EncodeCertificate(cert.Raw), Active: true, PrivateKeyType: kind, PrivateKeyBits: bits,
		},
		Authority: Authority{ClusterID: clusterID, Provider: "consul", PrivateKey: keyPEM},
	}, nil
}

// TrustDomain returns the SPIFFE trust domain of the cluster with this ID.
func TrustDomain(clusterID string) string { return clusterID + ".consul" }

func colonHex(b []byte) string {
	parts := make([]string, len(b))
	for i, v := range b {
		parts[i] = hex.EncodeToString([]byte{v})
	}
	return strings.Join(parts, ":")
}
