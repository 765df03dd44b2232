package enrollment

import (
	"cmp"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// A primary is a fixture with the WAN members that a test sets.
type primary struct {
	*fixture
	wan []gossip.Member
}

func inPrimary(t *testing.T, test func(p *primary)) {
	inCluster(t, func(f *fixture) {
		p := &primary{fixture: f}
		f.cfg.WANServers = func() []gossip.Member { return p.wan }
		test(p)
	})
}

func (p *primary) sync(r SyncRequest) (*SyncResponse, error) {
	time.Sleep(time.Second) // the rate limit
	return Federator{p.Service}.Sync(rpc.WithSource(p.t.Context(), "10.1.0.1"), nil, &r)
}

func (p *primary) joinRequest(name string) SyncRequest {
	token := p.token(TokenRequest{Role: RoleDatacenter, Datacenter: name}).Token
	return SyncRequest{Datacenter: name, Credential: rand.Text(), JoinSecret: must(ParseJoinToken(token)).Secret}
}

// provenAs returns r with a certificate that a has signed for a role in a datacenter, and without the join token.
func provenAs(r SyncRequest, a Authority, role, datacenter string) SyncRequest {
	key, csr, _ := NewKey()
	a.Settings.Datacenter, r.JoinSecret = datacenter, ""
	if err := r.Prove(must(a.Issue(&Host{Node: "n", Role: role}, csr)).Certificate, key); err != nil {
		panic(err)
	}
	return r
}

func TestDatacenterTokenHasOneUse(t *testing.T) {
	inPrimary(t, func(p *primary) {
		first, rival, late := p.joinRequest("dc2"), p.joinRequest("dc2"), p.joinRequest("dc3")
		p.refused(errOf(p.sync(SyncRequest{Datacenter: "dc3", Credential: first.Credential, JoinSecret: first.JoinSecret})), "not for this datacenter")
		for _, token := range []string{p.founding.ServerToken, p.founding.ClientToken} {
			p.refused(errOf(p.sync(SyncRequest{Credential: rand.Text(), JoinSecret: must(ParseJoinToken(token)).Secret})), "for the role")
		}
		p.refused(p.call(p.server("s2", "10.0.0.2"), func(r *Request) { r.JoinSecret = first.JoinSecret }), "for the role datacenter")
		update := must(p.sync(first)).Update
		p.check(must(p.sync(first)).Update.ReplicationToken == update.ReplicationToken, "a repeated request got another replication token")
		p.refused(errOf(p.sync(SyncRequest{Datacenter: "dc2", Credential: rand.Text(), JoinSecret: first.JoinSecret})), "no uses left")
		p.refused(errOf(p.sync(rival)), "already has a datacenter")
		must(p.sync(provenAs(first, update.Authority, RoleServer, "dc2")))
		p.refused(errOf(p.sync(first)), "no uses left") // once the datacenter runs, it needs its certificate
		time.Sleep(DefaultServerTokenTTL)
		p.refused(errOf(p.sync(late)), "expired")
	})
}

func TestSyncNeedsACertificateAndTheOwnCredential(t *testing.T) {
	inPrimary(t, func(p *primary) {
		dc2, dc3 := p.joinRequest("dc2"), p.joinRequest("dc3")
		must(p.sync(dc3))
		update := must(p.sync(dc2)).Update
		ca, encoded := update.Authority, string(must(update.MarshalMsg(nil)))
		for _, secret := range []string{dc3.Credential, must(p.sync(dc3)).Update.ReplicationToken} {
			p.check(!strings.Contains(encoded, secret), "dc2 has a secret of dc3")
		}
		p.refused(errOf(p.sync(SyncRequest{Datacenter: "dc2", Credential: dc2.Credential})), "needs a server certificate")
		p.refused(errOf(p.sync(provenAs(dc2, ca, RoleClient, "dc2"))), "needs a server certificate")
		p.refused(errOf(p.sync(provenAs(dc2, ca, RoleServer, "dc3"))), "needs a server certificate")
		p.refused(errOf(p.sync(provenAs(dc2, *testAuthority(), RoleServer, "dc2"))), "needs a server certificate")
		p.refused(errOf(p.sync(provenAs(SyncRequest{Datacenter: "dc2", Credential: dc3.Credential}, ca, RoleServer, "dc2"))), "is not valid")
		p.check(must(p.sync(provenAs(SyncRequest{Datacenter: "dc2"}, ca, RoleServer, "dc2"))).Update == nil, "a certificate alone fetches the CA")

		valid := provenAs(dc2, ca, RoleServer, "dc2")
		p.wan = []gossip.Member{{Name: "s1.dc2", Addr: netip.MustParseAddr("10.1.0.1"), Status: gossip.StatusAlive,
			Meta: gossip.Tags{Datacenter: "dc2", ClusterID: "original"}}}
		valid.ClusterID = "copy"
		p.refused(errOf(p.sync(valid)), "another cluster is alive")
		valid.ClusterID = "original"
		p.check(must(p.sync(valid)).Update.Authority.Active.Key != "", "a valid request does not get the CA")
		must(Federator{p.Service}.Retire(p.t.Context(), acl.AllowAll(), &RetireRequest{Name: "DC2", Force: true}))
		resp := must(p.sync(valid))
		p.check(resp.Retired && resp.Update == nil && !p.hasToken(update.ReplicationToken), "a retired datacenter gets %+v, or keeps its token", resp)
	})
}

// Security rule 4 covers the servers of every datacenter.
func TestClientGetsNoNameOfARemoteServer(t *testing.T) {
	inPrimary(t, func(p *primary) {
		dc2 := p.joinRequest("dc2")
		r := provenAs(dc2, must(p.sync(dc2)).Update.Authority, RoleServer, "dc2")
		r.Reserved = []string{"remote-1", "10.1.0.1"}
		must(p.sync(r))
		token := p.token(TokenRequest{Role: RoleClient, DNSNames: []string{"*.example.com"}}).Token
		for i, node := range []string{"remote-1", "server.dc2", "server", "consul.service"} {
			c := p.join(&agent{node: node, role: RoleClient, address: fmt.Sprintf("10.1.0.%d", i+1), joinToken: token})
			for _, name := range []string{"remote-1.example.com", "10.1.0.1", "server.dc2.consul", "server.node.consul", "consul.service.dc2.consul"} {
				p.check(!c.has(name), "the client %s has the name %s", node, name)
			}
			chain := []*x509.Certificate{c.leaf()}
			p.check(Peer{Roots: c.Roots}.Verify(chain, "consul") != nil, "the client %s passes as a server", node)
		}
	})
}

func TestFederationIsBounded(t *testing.T) {
	inPrimary(t, func(p *primary) {
		for i := 2; i <= maxDatacenters; i++ {
			must(p.sync(p.joinRequest(fmt.Sprint("dc", i))))
		}
		last := p.joinRequest("last")
		p.refused(errOf(p.sync(last)), "retire one first")
		must(Federator{p.Service}.Retire(p.t.Context(), acl.AllowAll(), &RetireRequest{Name: "dc7"}))
		p.check(len(must(p.sync(last)).Update.Members.Datacenters) == maxDatacenters, "the retired datacenter has not made room")
	})
}

// From any step of any rotation, a secondary reaches any later one, and its hosts can verify each other all the way.
func TestSecondaryFollowsOnlyForwards(t *testing.T) {
	history := []Authority{*testAuthority()}
	for range 9 {
		last := history[len(history)-1]
		history = append(history, *must(last.rotate(&RotateRequest{Step: nextStep(last.step())})))
	}
	generation := func(root string) int {
		return slices.IndexFunc(history, func(a Authority) bool { return slices.Contains(a.Roots(), root) })
	}
	for from := range history {
		for to, target := range history {
			a := history[from]
			for range 5 {
				next, err := a.towards(target)
				if !slices.Contains(a.Roots(), next.Active.Cert) || !slices.Contains(next.Roots(), a.Active.Cert) {
					t.Fatalf("from %d to %d: a step cuts off the hosts that lack it", from, to)
				}
				for _, root := range next.Roots() {
					if !slices.Contains(a.Roots(), root) && generation(root) < generation(cmp.Or(a.Previous, a.Active.Cert)) {
						t.Fatalf("from %d to %d: trusts a former CA again (%v)", from, to, err)
					}
				}
				a = next
			}
			if to >= from && (a.Revision() != target.Revision() || !slices.Equal(a.Chain, target.Chain)) {
				t.Errorf("from %d to %d: stops at the step %q", from, to, a.step())
			}
		}
	}
	if _, err := history[0].towards(*testAuthority()); err == nil {
		t.Error("follows an unrelated CA")
	}
}

func TestOnlyChangesThatARebuildNeedsRequestABackup(t *testing.T) {
	inPrimary(t, func(p *primary) {
		cluster := func() *Cluster { return ClusterOf(p.cfg.Log.DB().ReadUnwatched()) }
		dc2 := p.joinRequest("dc2")
		before := cluster().AuthorityIndex
		r := provenAs(dc2, must(p.sync(dc2)).Update.Authority, RoleServer, "dc2")
		joined := cluster().AuthorityIndex
		p.check(joined > before, "a new datacenter requests no backup")

		r.Reserved = []string{"remote-1"}
		must(p.sync(r))
		d := cluster().Federation.find("dc2")
		p.check(d.JoinTokenID == "" && slices.Equal(d.Reserved, r.Reserved), "the record of dc2 is %+v", d)
		p.check(cluster().AuthorityIndex == joined, "Reserved or JoinTokenID requests a backup")

		p.wan = []gossip.Member{{Name: "s1.dc2", Addr: netip.MustParseAddr("10.1.0.1"), Status: gossip.StatusAlive, Meta: gossip.Tags{Datacenter: "dc2"}}}
		must(p.sync(r))
		p.check(cluster().AuthorityIndex > joined, "a new address requests no backup")
	})
}
