package ca

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"lictor/internal/foundation/pki"
	"lictor/internal/state"
)

// A keySpec holds PrivateKeyType and PrivateKeyBits. The zero value means that neither is configured.
type keySpec struct {
	kind string
	bits int
}

// effective fills in the defaults. P-224 becomes P-256, because TLS libraries do not support it.
func (k keySpec) effective() keySpec {
	if k.kind == "rsa" {
		return keySpec{"rsa", cmp.Or(k.bits, minRSA)}
	}
	return keySpec{"ec", max(k.bits, 256)}
}

// excludes reports whether k is configured and the key is of another type or length.
func (k keySpec) excludes(key crypto.PublicKey) bool {
	kind, bits := KeyType(key)
	return k != keySpec{} && k.effective() != keySpec{kind, bits}
}

// generate returns a new private key and its PEM encoding.
func (k keySpec) generate() (crypto.Signer, string, error) {
	if k = k.effective(); k.kind == "rsa" {
		return pki.NewRSAKey(k.bits)
	}
	curves := map[int]elliptic.Curve{256: elliptic.P256(), 384: elliptic.P384(), 521: elliptic.P521()}
	return pki.NewECKey(curves[k.bits])
}

// keySpec returns the configured key type. Stored settings were validated when they were written.
func (s *Settings) keySpec() keySpec {
	if f, err := parseConfig(s.Written); err == nil {
		return f.spec
	}
	return keySpec{}
}

// KeyType returns a key's PrivateKeyType and PrivateKeyBits, or "" if a CA cannot use the key.
func KeyType(key crypto.PublicKey) (string, int) {
	switch k := key.(type) {
	case *ecdsa.PublicKey:
		return "ec", k.Params().BitSize
	case *rsa.PublicKey:
		return "rsa", k.N.BitLen()
	}
	return "", 0
}

func parseKey(text string) (crypto.Signer, error) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
			return key, nil
		}
		if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
			return key, nil
		}
		if key, err := x509.ParsePKCS8PrivateKey(block.Bytes); err == nil {
			if signer, ok := key.(crypto.Signer); ok {
				return signer, nil
			}
		}
	}
	return nil, errors.New("PrivateKey must be a PEM-encoded EC or RSA key")
}

// An Issuer is the certificate and key with which a datacenter signs: the root, or an intermediate below it.
type Issuer struct {
	Cert         *x509.Certificate
	Intermediate string // Cert in PEM; empty if Cert is the root
	root         *Root
	key          crypto.PrivateKey // nil if Vault holds it
}

// Issuer finds the certificate of a PEM-encoded private key: the root itself, or else the newest matching intermediate.
// Without a key, it returns the intermediate with which Vault signs.
func (r *Root) Issuer(key string) (*Issuer, error) {
	if key == "" {
		return r.externalIssuer()
	}
	pair, err := tls.X509KeyPair([]byte(r.RootCert), []byte(key))
	if err == nil {
		return &Issuer{Cert: pair.Leaf, root: r, key: pair.PrivateKey}, nil
	}
	for _, cert := range slices.Backward(r.IntermediateCerts) {
		if pair, err := tls.X509KeyPair([]byte(cert), []byte(key)); err == nil {
			return &Issuer{Cert: pair.Leaf, Intermediate: cert, root: r, key: pair.PrivateKey}, nil
		}
	}
	return nil, fmt.Errorf("load CA private key: %w", err)
}

// externalIssuer returns the intermediate that SigningKeyID names, or else the newest one.
func (r *Root) externalIssuer() (*Issuer, error) {
	root, err := pki.ParseCertificate(r.RootCert)
	if err != nil {
		return nil, fmt.Errorf("parse the CA root: %w", err)
	}
	var newest *Issuer
	for _, text := range slices.Backward(r.IntermediateCerts) {
		cert, err := pki.ParseCertificate(text)
		if err != nil || sameKey(cert, root) {
			continue
		}
		issuer := &Issuer{Cert: cert, Intermediate: text, root: r}
		if colonHex(cert.SubjectKeyId) == r.SigningKeyID {
			return issuer, nil
		}
		newest = cmp.Or(newest, issuer)
	}
	if newest == nil {
		return nil, errors.New("Vault has not issued an intermediate CA certificate yet")
	}
	return newest, nil
}

func sameKey(a, b *x509.Certificate) bool {
	return slices.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// chain returns the certificates that follow a leaf, beginning with its issuer.
func (i *Issuer) chain() string {
	chain := withNewline(i.Intermediate)
	for _, cert := range slices.Backward(i.root.IntermediateCerts) {
		if cert != i.Intermediate {
			chain += withNewline(cert)
		}
	}
	return chain
}

func withNewline(text string) string {
	if text == "" || strings.HasSuffix(text, "\n") {
		return text
	}
	return text + "\n"
}

// rootIssuer returns the issuer of intermediates and cross-signed roots for a provider that holds the root's key.
func (r *Root) rootIssuer() (*Issuer, error) {
	cert, err := pki.ParseCertificate(r.RootCert)
	if err != nil {
		return nil, fmt.Errorf("parse the CA root: %w", err)
	}
	return &Issuer{Cert: cert, root: r}, nil
}

// ActiveIssuer returns the issuer of new certificates. It fails if the CA is not initialized.
func ActiveIssuer(tx *state.Tx) (*Issuer, error) {
	root, authority := activeRoot(tx), AuthorityTable.Get(tx, state.Key("authority"))
	if root == nil || authority == nil {
		return nil, errNotInitialized
	}
	return root.Issuer(authority.PrivateKey)
}

// sign returns a PEM-encoded certificate.
func (i *Issuer) sign(template *x509.Certificate, key crypto.PublicKey) (string, error) {
	return pki.Sign(template, i.Cert, key, i.key)
}
