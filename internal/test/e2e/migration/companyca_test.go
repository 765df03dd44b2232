//go:build e2e

package migration

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net/url"
	"testing"
	"time"
)

// TestCompanyCertificateBack exports a built-in CA whose certificate a company's CA has signed.
func TestCompanyCertificateBack(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	lictor, back := meshServer(c.newServers("new1")), meshServer(c.newServers("back1"))
	chain, key := newCompanyChain(c)
	lictor.Settings["connect"] = object{"enabled": true, "ca_config": object{"root_cert": chain, "private_key": key}}
	lictor.start(c.lictor)
	back.start(c.consul)
	lictor.awaitACLs()
	before := startMeshService(c, lictor, "before")
	if got := before.roots.Roots[0].RootCertPEM; got != chain {
		c.Fatalf("the root is not the company's chain:\n%s", got)
	}
	c.run(c.lictor, "snapshot", "save", "-http-addr="+lictor.Addr("http"), "-format=consul", "back.snap")
	back.awaitACLs()
	c.run(c.lictor, "snapshot", "save", "-http-addr="+back.Addr("http"), "empty.snap")
	c.check(back.Snapshot().Restore(nil, reduceForConsul17(c, "back.snap", "empty.snap")))
	back.await("GET", "/v1/connect/ca/roots", "", before.roots.ActiveRootID)
	checkSameCA(c, before, startMeshService(c, back, "returned"))
}

// newCompanyChain returns a mesh CA's certificate followed by the company's root, and the mesh CA's key.
func newCompanyChain(c *cluster) (chainPEM, keyPEM string) {
	newCA := func(name string) (*x509.Certificate, *ecdsa.PrivateKey) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		c.check(err)
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(5, 0, 0),
			IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, key
	}
	company, companyKey := newCA("company")
	mesh, meshKey := newCA("mesh")
	mesh.URIs = []*url.URL{{Scheme: "spiffe", Host: "f4181031-006b-4f0f-8fc9-75a3a8f0abb2.consul"}}
	encode := func(kind string, der []byte, err error) string {
		c.check(err)
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	sign := func(cert *x509.Certificate, key *ecdsa.PrivateKey) string {
		der, err := x509.CreateCertificate(rand.Reader, cert, company, key.Public(), companyKey)
		return encode("CERTIFICATE", der, err)
	}
	der, err := x509.MarshalECPrivateKey(meshKey)
	return sign(mesh, meshKey) + sign(company, companyKey), encode("EC PRIVATE KEY", der, err)
}
