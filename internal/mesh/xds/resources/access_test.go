package resources

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"testing"

	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
)

func TestDenyMatchesTrustDomainThatIsNotKnownYet(t *testing.T) {
	certificate := func() string {
		public, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			t.Fatal(err)
		}
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	}
	root, intermediate := certificate(), certificate()
	for name, c := range map[string]struct {
		secondary     bool
		action        string // the opposite of the default policy
		intermediates []string
		domain        string
	}{
		"own root":         {true, configentry.Deny, nil, "[^/]+"},
		"own rotated root": {true, configentry.Deny, []string{root}, "[^/]+"},
		"shared root":      {true, configentry.Deny, []string{root, intermediate}, "td"},
		"default deny":     {true, configentry.Allow, nil, "td"},
		"primary":          {false, configentry.Deny, nil, "td"},
	} {
		snap := sidecarSnapshot(t, "{}")
		snap.Secondary, snap.DefaultAllow = c.secondary, c.action == configentry.Deny
		snap.Roots.Roots = []*ca.Root{{Active: true, RootCert: root, IntermediateCerts: c.intermediates}}
		snap.Intentions = []*configentry.Intention{{SourceName: "api", DestinationName: "web", Action: c.action}}
		want := "^spiffe://" + c.domain + "/ns/default/dc/[^/]+/svc/api$"
		if text := renderSet(t, generateRepeatedly(t, snap)); !hasLine(text, want) {
			t.Errorf("%s: missing %s in\n%s", name, want, text)
		}
	}
}
