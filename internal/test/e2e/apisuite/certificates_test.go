//go:build e2e && unix

package apisuite

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// writeCertificates creates the files that the suite reads from ../test, which is not part of the module.
func writeCertificates(t *testing.T, dir string) {
	at := func(name string) string { return filepath.Join(dir, name) }
	root := issue(t, at("client_certs/rootca"), "API suite root", nil)
	issue(t, at("client_certs/server"), "consul.test", root, "consul.test", "localhost", "server.dc1.consul")
	issue(t, at("client_certs/client"), "client.consul.test", root, "client.consul.test")
	authority := issue(t, at("hostname/CertAuth"), "CertAuth", nil)
	issue(t, at("hostname/Alice"), "Alice", authority, "alice.example.com")
	issue(t, at("ca_path/cert1"), "CA path one", nil)
	issue(t, at("ca_path/cert2"), "CA path two", nil)
}

type keyPair struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// issue writes path.crt, and path.key unless the certificate is a CA. It is one if it has no parent.
func issue(t *testing.T, path, name string, parent *keyPair, dnsNames ...string) *keyPair {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: dnsNames, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	if parent == nil {
		template.IsCA, template.KeyUsage = true, template.KeyUsage|x509.KeyUsageCertSign
		parent = &keyPair{template, key}
	} else {
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
		template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
		der, err := x509.MarshalECPrivateKey(key)
		check(t, err)
		writePEM(t, path+".key", "EC PRIVATE KEY", der)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent.cert, key.Public(), parent.key)
	check(t, err)
	writePEM(t, path+".crt", "CERTIFICATE", der)
	cert, err := x509.ParseCertificate(der)
	check(t, err)
	return &keyPair{cert, key}
}

func writePEM(t *testing.T, path, kind string, der []byte) {
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
}
