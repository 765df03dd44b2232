package tlsconfig

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"

	"lictor/internal/foundation/pki"
)

// signedPrefix keeps a signature from a TLS handshake from passing for that of a message, and the reverse. It is longer than
// the client's and the server's random values, with which TLS 1.2 starts what it signs.
const signedPrefix = "Lictor: a message that a server has signed with the key of its RPC certificate\x00"

// These limit the work that an unauthenticated caller can cause. Package x509 accepts keys of any size.
const (
	maxSignerChain = 8
	maxRSABits     = 8192 // as in a TLS handshake
)

// SignAsServer signs a message with the key of the RPC certificate. It also returns the certificate's chain in DER, leaf first.
func (s *Store) SignAsServer(message []byte) (chain [][]byte, signature []byte, err error) {
	pair := s.current.Load().byProtocol[RPC].pair
	if pair == nil {
		return nil, nil, errNoCertificate
	}
	key, ok := pair.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, nil, errors.New("the key of the RPC certificate cannot sign")
	}
	_, hash := pki.SignatureAlgorithm(pair.Leaf)
	signature, err = crypto.SignMessage(key, rand.Reader, append([]byte(signedPrefix), message...), hash)
	return pair.Certificate, signature, err
}

// VerifyServerSignature returns an error unless a server of the datacenter has signed the message with SignAsServer. The chain must
// lead to ca_file or ca_path, whatever verify_incoming and verify_server_hostname say.
func (s *Store) VerifyServerSignature(datacenter string, message []byte, chain [][]byte, signature []byte) error {
	if len(chain) > maxSignerChain {
		return fmt.Errorf("the signer's chain has more than %d certificates", maxSignerChain)
	}
	certs := make([]*x509.Certificate, len(chain))
	for i, der := range chain {
		var err error
		if certs[i], err = x509.ParseCertificate(der); err != nil {
			return fmt.Errorf("parse the signer's certificate: %w", err)
		}
		if key, ok := certs[i].PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() > maxRSABits {
			return fmt.Errorf("the signer's chain has an RSA key of more than %d bits", maxRSABits)
		}
	}
	if err := s.current.Load().verifyGateway(certs, datacenter, x509.ExtKeyUsageClientAuth); err != nil {
		return err
	}
	algorithm, _ := pki.SignatureAlgorithm(certs[0])
	return certs[0].CheckSignature(algorithm, append([]byte(signedPrefix), message...), signature)
}
