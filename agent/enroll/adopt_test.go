package enroll

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestAdoptionExplainsAnUntrustedCertificate(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	q := &request{client: []tls.Certificate{{Certificate: [][]byte{nil}, PrivateKey: key, Leaf: &x509.Certificate{RawIssuer: []byte("old")}}}}
	for _, ca := range []string{"new", "old"} {
		sent, err := q.certificate(&tls.CertificateRequestInfo{
			Version: tls.VersionTLS13, SignatureSchemes: []tls.SignatureScheme{tls.Ed25519}, AcceptableCAs: [][]byte{[]byte(ca)}})
		if err != nil || (sent == &q.client[0]) != (ca == "old") {
			t.Errorf("%s CA: got %v, %v", ca, sent, err)
		}
		if err := q.explainUntrusted(io.EOF); !errors.Is(err, io.EOF) || strings.Contains(err.Error(), "CA rotation") != (ca == "new") {
			t.Errorf("%s CA: got %v", ca, err)
		}
	}
}
