package enrollment

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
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
func (r *Request) Prove(cert, key string) (err error) {
	r.Certificate, r.Proof, err = prove(cert, key, r.proofMessage())
	return err
}

// prove returns the first certificate of a PEM chain, and its key's signature of a message.
func prove(chain, key string, message []byte) (leaf string, proof []byte, err error) {
	pair, err := tls.X509KeyPair([]byte(chain), []byte(key))
	if err != nil {
		return "", nil, fmt.Errorf("load the agent's certificate: %w", err)
	}
	_, digest := pki.SignatureAlgorithm(pair.Leaf)
	proof, err = crypto.SignMessage(pair.PrivateKey.(crypto.Signer), rand.Reader, message, digest)
	return pki.EncodeCertificate(pair.Certificate[0]), proof, err
}

func (r *Request) proofMessage() []byte {
	return []byte("lictor enrollment\x00" + r.Node + "\x00" + r.CSR)
}

// provenCertificate returns the request's certificate if it is valid for the requested role and the caller has its key, or else nil.
func (r *Request) provenCertificate(a *Authority) *x509.Certificate {
	name := r.Role + "." + a.Settings.Datacenter + "." + a.Settings.Domain
	return proven(r.Certificate, name, Trust{Roots: a.Roots()}, r.proofMessage(), r.Proof)
}

// proven returns the certificate if it is valid for a name and its key has signed the message, or else nil.
func proven(text, name string, t Trust, message, proof []byte) *x509.Certificate {
	cert, err := pki.ParseCertificate(text)
	if err != nil || verify([]*x509.Certificate{cert}, name, t) != nil {
		return nil
	}
	if algorithm, _ := pki.SignatureAlgorithm(cert); cert.CheckSignature(algorithm, message, proof) != nil {
		return nil
	}
	return cert
}
