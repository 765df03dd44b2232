package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/pki"
)

func TestLimitingCAs(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now().Truncate(time.Second)
	newCA := func(name string) Pair { return must(NewCA(CAOptions{CommonName: name, Valid: day})) }
	// certify returns another certificate for the subject's name and key, which is valid between two days.
	certify := func(subject, issuer Pair, from, to time.Duration) string {
		s, i := must(tls.X509KeyPair(subject.Cert, subject.Key)).Leaf, must(tls.X509KeyPair(issuer.Cert, issuer.Key))
		return must(pki.Sign(&x509.Certificate{SerialNumber: pki.NewSerial(), Subject: pkix.Name{CommonName: s.Subject.CommonName},
			NotBefore: now.Add(from * day), NotAfter: now.Add(to * day), IsCA: true, BasicConstraintsValid: true}, i.Leaf, s.PublicKey, i.PrivateKey))
	}
	signed := func(subject, issuer Pair, to time.Duration) string { return certify(subject, issuer, -100, to) }
	self := func(ca Pair, to time.Duration) string { return signed(ca, ca, to) }
	root, namesake, other, inter := newCA("root"), newCA("root"), newCA("other"), newCA("intermediate")
	leaf, chain := issue(inter, "server", "dc1"), signed(inter, root, 50)
	for name, c := range map[string]struct {
		chain, roots   string
		verify, noCert bool
		want           []int // days left
	}{
		"direct issuer":           {roots: self(inter, 7), verify: true, want: []int{7}},
		"root first":              {chain: chain, roots: self(root, 7), want: []int{7}},
		"intermediate first":      {chain: chain, roots: self(root, 90), want: []int{50}},
		"expired":                 {chain: chain, roots: self(root, -3), want: []int{-3}},
		"retired root":            {chain: chain, roots: self(other, -3) + self(root, 40), verify: true, want: []int{40}},
		"new root is not in use":  {chain: chain, roots: self(namesake, 90) + self(root, 7), verify: true, want: []int{7}},
		"renewed root":            {chain: chain, roots: self(root, 7) + self(root, 40), want: []int{40}},
		"renewal is not valid":    {chain: chain, roots: self(root, 7) + certify(root, root, 20, 40), want: []int{7}},
		"renewed in cert_file":    {chain: chain + self(root, 90), roots: self(root, 7), want: []int{7}},
		"needed cross-signature":  {chain: chain + signed(root, other, 7), roots: self(other, 90), want: []int{7}},
		"unused cross-signature":  {chain: chain + signed(root, other, 90), roots: self(other, 7) + self(root, 40), want: []int{40}},
		"cycle to unknown root":   {chain: chain + signed(root, inter, -3), roots: self(other, 7), want: []int{50}},
		"separate CA for clients": {chain: chain, roots: self(other, 7), verify: true, want: []int{7, 50}},
		"no certificate":          {roots: self(other, 7) + self(root, 40), verify: true, noCert: true, want: []int{40}},
		"unknown issuer":          {roots: self(other, 7)},
		"pinned certificate":      {roots: string(leaf.Cert), verify: true},
	} {
		s := writeFiles(t, t.TempDir(), Pair{Cert: []byte(c.roots)}, Pair{[]byte(string(leaf.Cert) + c.chain), leaf.Key})
		s.VerifyIncoming = c.verify
		if c.noCert {
			s = Settings{CAFile: s.CAFile, VerifyOutgoing: c.verify}
		}
		var got []int
		for _, ca := range must(Open(testConfig(s))).LimitingCAs() {
			got = append(got, int(ca.Certificate.NotAfter.Sub(now)/day))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the CAs expire in %v days, want %v", name, got, c.want)
		}
	}
}

func TestLimitingCAsAreCachedUntilTheyCanChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		start := time.Now()
		root := must(NewCA(CAOptions{CommonName: "root", Valid: day}))
		key, leaf := must(tls.X509KeyPair(root.Cert, root.Key)), issue(root, "server", "dc1")
		renew := func(from, to time.Duration) string {
			c := *key.Leaf
			c.NotBefore, c.NotAfter = start.Add(from*day), start.Add(to*day)
			return must(pki.Sign(&c, &c, c.PublicKey, key.PrivateKey))
		}
		trusting := func(roots string) Config {
			return testConfig(writeFiles(t, t.TempDir(), Pair{Cert: []byte(roots)}, leaf))
		}
		store := must(Open(trusting(renew(0, 7) + renew(2, 40))))
		check := func(when string, want time.Duration) {
			t.Helper()
			if got := store.LimitingCAs()[0].Certificate.NotAfter.Sub(start); got != want*day {
				t.Errorf("%s, the CA expires after %s, want %s", when, got, want*day)
			}
			if n := testing.AllocsPerRun(3, func() { time.Sleep(5 * time.Second); store.LimitingCAs() }); n > 0 {
				t.Errorf("%s, a repeated call makes %v allocations, so it verifies chains again", when, n)
			}
		}
		check("at first", 7)
		time.Sleep(2 * day)
		check("once the renewal is valid", 40)
		if err := store.Load(trusting(renew(0, 30))); err != nil {
			t.Fatal(err)
		}
		check("after a reload", 30)
	})
}
