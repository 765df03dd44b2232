package ca_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/mesh/ca"
)

// A companyCA is a CA certificate from outside the mesh.
type companyCA struct {
	cert        *x509.Certificate
	key         *ecdsa.PrivateKey
	pem, keyPEM string
}

// newCompanyCA returns a self-signed CA if parent is nil.
func newCompanyCA(t *testing.T, name string, parent *companyCA, edits ...func(*x509.Certificate)) *companyCA {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	noError(t, err)
	c := &companyCA{key: key, cert: &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(5 * year)}}
	for _, edit := range edits {
		edit(c.cert)
	}
	if parent == nil {
		parent = c
	}
	der, err := x509.CreateCertificate(rand.Reader, c.cert, parent.cert, key.Public(), parent.key)
	noError(t, err)
	c.cert, err = x509.ParseCertificate(der)
	noError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	noError(t, err)
	c.pem = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	c.keyPEM = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	return c
}

func (c *companyCA) config(chain string) string {
	text, _ := json.Marshal(map[string]string{"PrivateKey": c.keyPEM, "RootCert": c.pem + chain})
	return string(text)
}

// verifyWithOpenSSL verifies as Envoy is configured to: all RootCerts are trusted, and the peer sends the rest.
func verifyWithOpenSSL(t *testing.T, leaf *ca.Leaf, roots *ca.Roots, flags ...string) {
	t.Helper()
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Log("openssl is not installed")
		return
	}
	var trusted string
	for _, root := range roots.Roots {
		trusted += root.RootCert
	}
	rootsFile, leafFile := filepath.Join(t.TempDir(), "roots.pem"), filepath.Join(t.TempDir(), "leaf.pem")
	noError(t, os.WriteFile(rootsFile, []byte(trusted), 0o600))
	noError(t, os.WriteFile(leafFile, []byte(leaf.CertPEM), 0o600))
	args := append([]string{"verify", "-no_check_time", "-purpose", "sslserver", "-CAfile", rootsFile, "-untrusted", leafFile}, flags...)
	if out, err := exec.Command("openssl", append(args, leafFile)...).CombinedOutput(); err != nil {
		t.Errorf("openssl verify: %s", out)
	}
}

func TestCompanySignedRoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		company := newCompanyCA(t, "company", nil)
		issuing := newCompanyCA(t, "issuing", company, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(2 * year) })
		first, second, chain := newCompanyCA(t, "mesh 1", issuing), newCompanyCA(t, "mesh 2", issuing), issuing.pem+company.pem
		primary := newPruner(newPrimary(t, map[string]any{"private_key": first.keyPEM, "root_cert": first.pem}))
		secondary := newDatacenter(t, "dc1")
		secondary.follow(primary.datacenter)
		verifyWithOpenSSL(t, secondary.leaf(), primary.roots(), "-partial_chain")

		noError(t, primary.set(first.config(strings.TrimSpace(chain)))) // adds the chain to the same root
		time.Sleep(time.Minute)
		for _, d := range []*datacenter{primary.datacenter, secondary} {
			if roots := d.roots().Roots; len(roots) != 1 || roots[0].RootCert != first.pem+chain || !roots[0].NotAfter.Equal(issuing.cert.NotAfter) {
				t.Fatalf("roots: %+v", roots[0])
			}
		}
		firstID := primary.roots().ActiveRootID
		for _, config := range []string{second.config(chain), `{"PrivateKeyBits": 384}`, newCompanyCA(t, "mesh 3", company).config(company.pem)} {
			before := primary.roots()
			noError(t, primary.set(config))
			time.Sleep(time.Minute)
			for _, leaf := range []*ca.Leaf{primary.leaf(), secondary.leaf()} {
				for _, roots := range []*ca.Roots{before, primary.roots(), secondary.roots()} {
					noError(t, verifyLeaf(leaf, roots))
					verifyWithOpenSSL(t, leaf, roots)
				}
			}
		}
		removal, err := primary.Remove(t.Context(), acl.AllowAll(), &ca.RemoveRootRequest{ID: firstID, Force: true})
		noError(t, err)
		if len(removal.Warnings) > 0 { // no proxy trusts the company's CAs
			t.Errorf("warnings: %q", removal.Warnings)
		}
	})
}

func TestPathLengthAboveTheRoot(t *testing.T) {
	company := newCompanyCA(t, "company", nil, func(c *x509.Certificate) { c.MaxPathLen = 1 })
	mesh := newCompanyCA(t, "mesh", company)
	d := newPrimary(t, nil)
	noError(t, d.configure(mesh.config(company.pem)))
	verifyWithOpenSSL(t, d.leaf(), d.roots())
	csr, _, err := ca.NewLeafRequest("spiffe://" + d.roots().TrustDomain)
	noError(t, err)
	_, err = d.SignIntermediate(t.Context(), &ca.CSRRequest{CSR: csr})
	wantError(t, err, "path length")
	wantError(t, d.configure(`{"PrivateKeyBits": 384}`), "ForceWithoutCrossSigning")
}

func TestInvalidCompanySignedRoot(t *testing.T) {
	company := newCompanyCA(t, "company", nil)
	leavesOnly := newCompanyCA(t, "leaves only", nil, func(c *x509.Certificate) { c.MaxPathLenZero = true })
	expired := newCompanyCA(t, "expired", nil, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	with := func(edit func(*x509.Certificate)) string {
		return newCompanyCA(t, "mesh", company, edit).config(company.pem)
	}
	reversed := newCompanyCA(t, "mesh", company)
	reversed.pem = company.pem + reversed.pem
	d := newPrimary(t, nil)
	for want, config := range map[string]string{
		"must come first":        reversed.config(""),
		"followed by its issuer": newCompanyCA(t, "mesh", company).config(leavesOnly.pem),
		"path length":            newCompanyCA(t, "mesh", leavesOnly).config(leavesOnly.pem),
		"must be valid now":      newCompanyCA(t, "mesh", expired).config(expired.pem),
		"not a CA certificate":   with(func(c *x509.Certificate) { c.IsCA = false }),
		"certificate signing":    with(func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageDigitalSignature }),
		"incompatible key usage": with(func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }),
		"not permitted":          with(func(c *x509.Certificate) { c.PermittedURIDomains = []string{"example.com"} }),
		"or no SPIFFE ID":        with(func(c *x509.Certificate) { c.URIs = []*url.URL{{Scheme: "spiffe", Host: "other.consul"}} }),
	} {
		wantError(t, d.configure(config), want)
	}
}
