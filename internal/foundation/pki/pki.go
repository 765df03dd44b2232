// Package pki generates private keys, signs certificates and converts both to and from PEM. Its callers decide what a certificate
// contains and which CAs they trust.
package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
)

// NewKey generates an ECDSA P-256 key, and also returns it as SEC 1 in PEM.
func NewKey() (crypto.Signer, string, error) { return NewECKey(elliptic.P256()) }

// NewECKey is NewKey for any curve.
func NewECKey(curve elliptic.Curve) (crypto.Signer, string, error) {
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	if err != nil {
		return nil, "", fmt.Errorf("generate a key: %w", err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	return key, EncodePEM("EC PRIVATE KEY", der), err
}

// NewPKCS8Key is NewKey with the PKCS #8 encoding.
func NewPKCS8Key() (crypto.Signer, string, error) {
	key, _, err := NewKey()
	if err != nil {
		return nil, "", err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, EncodePEM("PRIVATE KEY", der), err
}

// NewRSAKey generates an RSA key, and also returns it as PKCS #1 in PEM.
func NewRSAKey(bits int) (crypto.Signer, string, error) {
	key, err := rsa.GenerateKey(rand.Reader, bits)
	if err != nil {
		return nil, "", fmt.Errorf("generate a key: %w", err)
	}
	return key, EncodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key)), nil
}

// KeyID returns a subject key identifier: the SHA-256 hash of the public key.
func KeyID(key crypto.PublicKey) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(key)
	if err != nil {
		return nil, fmt.Errorf("encode a public key: %w", err)
	}
	sum := sha256.Sum256(der)
	return sum[:], nil
}

// NewSerial returns a random serial number of 127 bits.
func NewSerial() *big.Int {
	var b [16]byte
	rand.Read(b[:])
	b[0] &= 0x7f
	return new(big.Int).SetBytes(b[:])
}

// Sign returns a certificate for key in PEM.
func Sign(template, issuer *x509.Certificate, key crypto.PublicKey, issuerKey crypto.PrivateKey) (string, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, key, issuerKey)
	if err != nil {
		return "", fmt.Errorf("sign a certificate: %w", err)
	}
	return EncodeCertificate(der), nil
}

// SignRequest returns a certificate signing request in PEM.
func SignRequest(template *x509.CertificateRequest, key crypto.Signer) (string, error) {
	der, err := x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		return "", fmt.Errorf("create CSR: %w", err)
	}
	return EncodePEM("CERTIFICATE REQUEST", der), nil
}

// NewRequest calls NewKey and SignRequest, and returns both results in PEM.
func NewRequest(template *x509.CertificateRequest) (key, csr string, err error) {
	private, key, err := NewKey()
	if err == nil {
		csr, err = SignRequest(template, private)
	}
	return key, csr, err
}

// EncodePEM returns one PEM block, which ends in a newline.
func EncodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// EncodeCertificate is EncodePEM for a certificate.
func EncodeCertificate(der []byte) string { return EncodePEM("CERTIFICATE", der) }

// ParseCertificate parses the first PEM block.
func ParseCertificate(text string) (*x509.Certificate, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, errors.New("no PEM-encoded certificate found")
	}
	return x509.ParseCertificate(block.Bytes)
}

// ParseChain parses all certificates in a PEM text, which may have none. It skips other blocks.
func ParseChain(text string) ([]*x509.Certificate, error) {
	var chain []*x509.Certificate
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", len(chain)+1, err)
		}
		chain = append(chain, cert)
	}
	return chain, nil
}

// SignatureAlgorithm returns how the holder of a certificate signs messages.
func SignatureAlgorithm(cert *x509.Certificate) (x509.SignatureAlgorithm, crypto.Hash) {
	switch cert.PublicKeyAlgorithm {
	case x509.RSA:
		return x509.SHA256WithRSA, crypto.SHA256
	case x509.Ed25519:
		return x509.PureEd25519, 0
	}
	return x509.ECDSAWithSHA256, crypto.SHA256
}
