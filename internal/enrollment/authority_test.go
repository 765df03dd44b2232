package enrollment

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/pki"
)

func TestIssueTimeOfOldAndNewCertificates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := must(NewAuthority(Settings{Datacenter: "dc1", Domain: "consul"}))
		ca := must(a.Active.parse())
		if age := time.Since(ca.Leaf.NotBefore); age != 24*time.Hour {
			t.Errorf("the CA is backdated by %s", age)
		}
		_, csr, _ := NewKey()
		for _, wait := range []time.Duration{1500 * time.Millisecond, caLifetime - time.Hour} { // then the CA caps NotAfter
			time.Sleep(wait)
			now := time.Now().Truncate(time.Second)
			for _, a.Settings.Lifetime = range []time.Duration{MinLifetime, 24 * time.Hour, MaxLifetime} {
				cert := must(pki.ParseCertificate(must(a.Issue(&Host{Node: "c1", Role: RoleClient}, csr)).Certificate))
				if !issueTime(cert).Equal(now) || now.Sub(cert.NotBefore) != 24*time.Hour ||
					LifetimeOf(cert) != min(a.Settings.Lifetime, ca.Leaf.NotAfter.Sub(now)) {
					t.Errorf("at %s: issued %s, valid from %s to %s", now, issueTime(cert), cert.NotBefore, cert.NotAfter)
				}
				cert.SerialNumber, cert.NotBefore = nil, now.Add(-time.Minute)
				old := must(pki.ParseCertificate(must(pki.Sign(cert, ca.Leaf, cert.PublicKey, ca.PrivateKey))))
				if !issueTime(old).Equal(now) {
					t.Errorf("at %s: a certificate of 0.6.0 was issued %s", now, issueTime(old))
				}
			}
		}
	})
}

func TestEveryKeyTypeSignsAndProves(t *testing.T) {
	for name, key := range map[string]crypto.Signer{
		"ECDSA":   must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)),
		"RSA":     must(rsa.GenerateKey(rand.Reader, 2048)),
		"Ed25519": ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)),
	} {
		keyPEM, end := pki.EncodePEM("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))), time.Now().Add(time.Hour)
		root := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: end, IsCA: true, BasicConstraintsValid: true}
		next := must(NewAuthority(Settings{Datacenter: "dc1", Domain: "consul"}))
		a := &Authority{Settings: next.Settings, Active: CA{Cert: must(pki.Sign(root, root, key.Public(), key)), Key: keyPEM}}
		_, csr, _ := NewKey()
		server := &Host{Node: "s1", Role: RoleServer}
		crossSigned := must(next.Issue(server, csr)).Certificate + must(a.Active.crossSign(next.Active.Cert))
		for _, chain := range []string{must(a.Issue(server, csr)).Certificate, crossSigned} {
			if err := VerifyServer(must(pki.ParseChain(chain)), "server.dc1.consul", Trust{Roots: a.Roots()}); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}

		r := &Request{Node: "c1", Role: RoleClient, CSR: csr}
		cert := must(pki.Sign(&x509.Certificate{DNSNames: []string{"client.dc1.consul"}, NotAfter: end}, root, key.Public(), key))
		if err := r.Prove(cert, keyPEM); err != nil || r.provenCertificate(a) == nil {
			t.Errorf("%s: the proof failed: %v", name, err)
		}
		digest := sha256.Sum256([]byte("lictor enrollment\x00c1\x00" + csr))
		if public, ok := key.Public().(*ecdsa.PublicKey); ok && !ecdsa.VerifyASN1(public, digest[:], r.Proof) {
			t.Error("0.6.0 would refuse the proof")
		}
		if r.Node = "c2"; r.provenCertificate(a) != nil {
			t.Errorf("%s: the proof is valid for another node", name)
		}
	}
}
