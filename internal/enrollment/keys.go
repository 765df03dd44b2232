package enrollment

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"lictor/internal/foundation/pki"
	"lictor/internal/rpc"
)

// NewKey generates a host's private key and a certificate signing request, both in PEM.
func NewKey() (key, csr string, err error) { return pki.NewRequest(&x509.CertificateRequest{}) }

var errCSR = rpc.Errorf(rpc.Invalid, "the certificate signing request must be PEM, and signed by its ECDSA P-256 key")

func parseCSR(text string) (crypto.PublicKey, error) {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil, errCSR
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err != nil {
		return nil, errCSR
	}
	if key, ok := csr.PublicKey.(*ecdsa.PublicKey); !ok || key.Curve != elliptic.P256() || csr.CheckSignature() != nil {
		return nil, errCSR
	}
	return csr.PublicKey, nil
}

// Prove adds the agent's current certificate to a request whose Node and CSR are set, with proof that the agent has its key.
func (r *Request) Prove(cert, key string) error {
	pair, err := tls.X509KeyPair([]byte(cert), []byte(key))
	if err != nil {
		return fmt.Errorf("load the agent's certificate: %w", err)
	}
	private, ok := pair.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return errors.New("the agent's certificate does not have an ECDSA key")
	}
	r.Certificate = encodePEM("CERTIFICATE", pair.Certificate[0])
	r.Proof, err = ecdsa.SignASN1(rand.Reader, private, r.digest())
	return err
}

func (r *Request) digest() []byte {
	sum := sha256.Sum256([]byte("lictor enrollment\x00" + r.Node + "\x00" + r.CSR))
	return sum[:]
}

// provenCertificate returns the request's certificate if it is valid for the requested role and the caller has its key, or else nil.
func (r *Request) provenCertificate(a *Authority) *x509.Certificate {
	cert, err := parseCertificate(r.Certificate)
	if err != nil {
		return nil
	}
	name := r.Role + "." + a.Settings.Datacenter + "." + a.Settings.Domain
	if verify([]*x509.Certificate{cert}, name, Trust{Roots: a.Roots()}) != nil {
		return nil
	}
	if key, ok := cert.PublicKey.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(key, r.digest(), r.Proof) {
		return nil
	}
	return cert
}

func encodePEM(kind string, der []byte) string { return pki.EncodePEM(kind, der) }

func parseCertificate(text string) (*x509.Certificate, error) { return pki.ParseCertificate(text) }
