package enrollment

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/tlsconfig"
)

// adoptedClient adopts a cluster, and returns a running agent that has a certificate but has not enrolled.
func (f *fixture) adoptedClient() *agent {
	a := testAuthority()
	must(f.Adopt(f.t.Context(), acl.AllowAll(), &AdoptRequest{CACert: a.Active.Cert, CAKey: a.Active.Key}))
	key, csr, err := NewKey()
	f.ok(err)
	c := &agent{node: "c1", role: RoleClient, address: "10.0.1.1", key: key, Response: *must(a.Issue(&Host{Node: "c1", Role: RoleClient}, csr))}
	f.setStatus(c, gossip.StatusAlive)
	return c
}

func TestAdoptionRefusesAnUnusableCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, nil)
		for _, options := range []tlsconfig.CAOptions{{Valid: time.Second}, {Valid: time.Hour, Names: []string{"example.com"}}} {
			ca := must(tlsconfig.NewCA(options))
			time.Sleep(time.Minute)
			f.refused(errOf(f.Adopt(t.Context(), acl.AllowAll(), &AdoptRequest{CACert: string(ca.Cert), CAKey: string(ca.Key)})), "cannot issue")
		}
		f.check(ClusterOf(f.tx()) == nil, "a refused adoption was written")
	})
}

func TestAdoptionLeavesATokenThatMayBeShared(t *testing.T) {
	for description, own := range map[string]bool{"all agents": false, "lictor init: c1 in dc1": true} {
		f, grants := newFixture(t, nil), aclstore.DNSGrants()
		grants.NodeIdentities = []aclstore.NodeIdentity{{NodeName: "c1", Datacenter: "dc1"}}
		must(f.cfg.Log.Apply(t.Context(), &aclstore.SetToken{Token: aclstore.NewLocalToken("secret", description, grants), Create: true}))
		c := f.adoptedClient()
		c.AgentToken, c.joinToken = "secret", f.token(TokenRequest{Role: RoleClient}).Token
		f.check((f.join(c).AgentToken == "secret") == own && f.hasToken("secret"), "%s: the host has the token %s", description, c.AgentToken)
	}
}

func TestAdoptionAfterALostResponse(t *testing.T) {
	f := newFixture(t, nil)
	c := f.adoptedClient()
	c.joinToken = f.token(TokenRequest{Role: RoleClient}).Token
	lost, late, elsewhere := *c, *c, *c
	f.join(&lost)
	elsewhere.address = "10.0.1.2"
	f.refused(f.call(&elsewhere), "belongs to")
	f.refused(f.call(c, func(r *Request) { r.Proof = nil }), "live agent")
	f.join(f.join(c))
	f.refused(f.call(&late), "live agent")
}

func TestRotationKeepsTheNamesOfAnAdoptedCA(t *testing.T) {
	f := newFixture(t, nil)
	ca := must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})) // without a name constraint
	must(f.Adopt(t.Context(), acl.AllowAll(), &AdoptRequest{CACert: string(ca.Cert), CAKey: string(ca.Key)}))
	token := f.token(TokenRequest{Role: RoleClient, DNSNames: []string{"api.example.com"}, MaxUses: 1})
	c := f.join(&agent{node: "c1", role: RoleClient, address: "10.0.1.1", joinToken: token.Token})
	f.token(TokenRequest{Role: RoleClient, DNSNames: []string{"*.example.org"}})
	f.refused(f.rotate(RotateRequest{Step: StepTrust}), "*.example.org, api.example.com")
	f.ok(f.rotate(RotateRequest{Step: StepTrust, Domains: []string{"example.com", "example.org"}}))
	f.ok(f.rotate(RotateRequest{Step: StepSwitch, Force: true}))
	f.check(f.join(c).has("api.example.com"), "the certificate has only %v", c.leaf().DNSNames)
}
