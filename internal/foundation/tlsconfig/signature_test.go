package tlsconfig

import (
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net/url"
	"strings"
	"testing"
	"time"

	"lictor/internal/foundation/pki"
)

func TestServerSignature(t *testing.T) {
	ca, message := newTestCA(), []byte("gateways")
	open := func(ca Pair, kind, dc string) *Store {
		return must(Open(testConfig(writeFiles(t, t.TempDir(), ca, issue(ca, kind, dc)))))
	}
	verifier := open(ca, "server", "dc2")
	for name, signer := range map[string]*Store{
		"a client agent": open(ca, "client", "dc1"), "another datacenter": open(ca, "server", "dc3"), "another CA": open(newTestCA(), "server", "dc1"),
	} {
		chain, signature, err := signer.SignAsServer(message)
		if err != nil {
			t.Fatal(err)
		}
		if verifier.VerifyServerSignature("dc1", message, chain, signature) == nil {
			t.Errorf("accepted the signature of %s", name)
		}
	}
	chain, signature, err := open(ca, "server", "dc1").SignAsServer(message)
	if err != nil {
		t.Fatal(err)
	}
	if err := verifier.VerifyServerSignature("dc1", message, chain, signature); err != nil {
		t.Error(err)
	}
	if verifier.VerifyServerSignature("dc1", []byte("changed"), chain, signature) == nil {
		t.Error("accepted a changed message")
	}
	if verifier.VerifyServerSignature("dc1", message, nil, signature) == nil {
		t.Error("accepted a signature without a certificate")
	}
}

func TestMeshCertificateCannotSignAsServer(t *testing.T) {
	ca := newTestCA()
	issuer := must(tls.X509KeyPair(ca.Cert, ca.Key))
	key, keyPEM, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: pki.NewSerial(), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"server.dc1.consul"},
		URIs: []*url.URL{{Scheme: "spiffe", Host: "1111.consul", Path: "/ns/default/dc/dc1/svc/ingress"}}}
	pair := Pair{Cert: []byte(must(pki.Sign(template, issuer.Leaf, key.Public(), issuer.PrivateKey))), Key: []byte(keyPEM)}
	store := must(Open(testConfig(writeFiles(t, t.TempDir(), ca, pair))))
	chain, signature, err := store.SignAsServer(nil)
	if err != nil {
		t.Fatal(err)
	}
	if store.VerifyServerSignature("dc1", nil, chain, signature) == nil {
		t.Error("accepted the signature of a service whose root is in ca_file")
	}
}

// The caller needs no token, and the work of checking a signature grows with the square of the issuer's key.
func TestSignersChainWithOversizedKeyIsNotVerified(t *testing.T) {
	ca := newTestCA()
	issuer := must(tls.X509KeyPair(ca.Cert, ca.Key))
	store := must(Open(testConfig(writeFiles(t, t.TempDir(), ca, issue(ca, "server", "dc1")))))
	chain, signature, err := store.SignAsServer(nil)
	if err != nil {
		t.Fatal(err)
	}
	for bits, refused := range map[uint]bool{8192: false, 8193: true} {
		template := &x509.Certificate{SerialNumber: pki.NewSerial(), Subject: pkix.Name{CommonName: "intermediate"}}
		key := &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), bits-1), E: 65537}
		extra := must(Parse([]byte(must(pki.Sign(template, issuer.Leaf, key, issuer.PrivateKey)))))[0]
		err := store.VerifyServerSignature("dc1", nil, [][]byte{chain[0], extra.Raw}, signature)
		if (err != nil) != refused || strings.Contains(fmt.Sprint(err), "RSA key") != refused {
			t.Errorf("%d bits: %v", bits, err)
		}
	}
}
