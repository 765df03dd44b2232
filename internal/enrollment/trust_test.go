package enrollment

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/pki"
)

func rotateFully(a *Authority) *Authority {
	for _, step := range []string{StepTrust, StepSwitch, StepFinish} {
		a = must(a.rotate(&RotateRequest{Step: step}))
	}
	return a
}

// overlongCertificate returns a certificate that outlasts its CA, as one from files or from a leaked key can, and its key.
func overlongCertificate(a *Authority, role string) (cert, key string) {
	key, csr, _ := NewKey()
	ca, leaf := must(a.Active.parse()), must(pki.ParseCertificate(must(a.Issue(&Host{Node: "n1", Role: role}, csr)).Certificate))
	leaf.NotAfter = ca.Leaf.NotAfter.Add(caLifetime)
	return must(pki.Sign(leaf, ca.Leaf, leaf.PublicKey, ca.PrivateKey)), key
}

func TestOnlyJoiningAndReturningHostsAcceptExpiredCAs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := must(NewAuthority(Settings{Datacenter: "dc1", Domain: "consul"}))
		second := rotateFully(first)
		overlong, key := overlongCertificate(first, RoleServer)
		time.Sleep(caLifetime - time.Hour)
		active := rotateFully(second)
		time.Sleep(2 * time.Hour) // the first two CAs have expired

		_, csr, _ := NewKey()
		issued := must(active.Issue(&Host{Node: "s1", Role: RoleServer}, csr))
		chain := must(pki.ParseChain(issued.Certificate + strings.Join(issued.Chain, "")))
		direct := must(pki.ParseChain(overlong + first.Active.Cert))
		// The holder of a retired key signs a CA of their own.
		other := must(NewAuthority(first.Settings))
		forged := must(pki.ParseChain(must(other.Issue(&Host{Node: "s1", Role: RoleServer}, csr)).Certificate + must(first.Active.crossSign(other.Active.Cert))))

		pin, unfinished := CAHash(direct[1]), slices.Concat(active.Roots(), first.Roots())
		host := func(chain []*x509.Certificate, t Trust) bool {
			t.Retired = true
			return VerifyServer(chain, "server.dc1.consul", t) == nil
		}
		peer := func(p Peer) bool { return p.Verify(chain, "consul") == nil }
		request, sync := &Request{Node: "n1", Role: RoleServer}, &SyncRequest{Datacenter: "dc1"}
		must(0, request.Prove(overlong, key))
		must(0, sync.Prove(overlong, key))
		switched := *active
		switched.Previous = first.Active.Cert
		for name, c := range map[string]struct{ got, want bool }{
			"join token":                          {host(chain, Trust{CAHash: pin}), true},
			"host that was off":                   {host(chain, Trust{Roots: first.Roots()}), true},
			"datacenter join token":               {peer(Peer{CAHash: pin}), true},
			"rebuild of a secondary":              {peer(Peer{CAHash: CAHash(chain[1]), Roots: first.Roots()}), true},
			"join token of another cluster":       {host(chain, Trust{CAHash: CAHash(forged[1])}), false},
			"join token, issuer has expired":      {host(direct, Trust{CAHash: pin}), false},
			"host, issuer has expired":            {host(direct, Trust{Roots: first.Roots()}), false},
			"host with a valid root":              {host(forged, Trust{Roots: unfinished}), false},
			"sync between datacenters":            {peer(Peer{Roots: first.Roots()}), false},
			"certificate as proof of a host":      {request.provenCertificate(&switched) != nil, false},
			"certificate as proof of a secondary": {sync.provesServer(active), false},
		} {
			if c.got != c.want {
				t.Errorf("%s: accepted = %v, want %v", name, c.got, c.want)
			}
		}
	})
}
