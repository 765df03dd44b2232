package enrollment

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/tlsconfig"
)

func TestRenewalAfterExpiryReplacesOnlyADeletedDNSToken(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		before := c.Response
		must(f.cfg.Log.Apply(f.t.Context(), &aclstore.DeleteTokens{AccessorIDs: []string{FindHost(f.tx(), "c1").DNSAccessor}}))
		time.Sleep(2 * DefaultLifetime)
		c.joinToken = ""
		f.join(c)
		f.check(c.AgentToken == before.AgentToken && c.DNSToken != before.DNSToken && f.hasToken(c.DNSToken), "wrong tokens")
		f.check(time.Until(c.leaf().NotAfter) == DefaultLifetime, "the certificate expires at %v", c.leaf().NotAfter)
		must(f.cfg.Log.Apply(f.t.Context(), &aclstore.DeleteTokens{AccessorIDs: []string{FindHost(f.tx(), "c1").AgentAccessor}}))
		f.refused(f.call(c), "agent token was deleted")
	})
}

func TestOutdatedChangeAndSecondFoundingDoNothing(t *testing.T) {
	inCluster(t, func(f *fixture) {
		late := &Change{Version: version(f.tx()), DeleteHosts: []string{"s1"}}
		f.join(f.client("c1", "10.0.1.1"))
		before, other := version(f.tx()), must(NewFounding(testAuthority(), "s1"))
		must(f.cfg.Log.Apply(f.t.Context(), late))
		f.ok(f.Found(f.t.Context(), other))
		f.check(version(f.tx()) == before && !f.hasToken(other.ManagementToken), "the state changed")
	})
}

func TestRotationWaitsForLiveHosts(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		f.setStatus(c, gossip.StatusAlive)
		f.refused(f.rotate(RotateRequest{Step: StepSwitch}), "trust first")
		for _, step := range []string{StepTrust, StepSwitch, StepFinish} {
			if step != StepTrust {
				f.refused(f.rotate(RotateRequest{Step: step}), "step: c1")
				f.refused(f.rotate(RotateRequest{Step: step, Domains: []string{"example.org"}}), "only the trust step")
				f.check(len(f.join(c).Roots) == 2, "got %d roots before %s", len(c.Roots), step)
			}
			f.ok(f.rotate(RotateRequest{Step: step}))
			before := version(f.tx())
			again := must(f.RotateCA(f.t.Context(), acl.AllowAll(), &RotateRequest{Step: step}))
			f.check(version(f.tx()) == before && (len(again.OldTokens) == 2) == (step == StepFinish), "repeating %s: %v", step, again.OldTokens)
		}
		f.check(!strings.Contains(string(f.save()), f.founding.Authority.Active.Key), "the former key remains")
	})
}

func TestStoppedAgentAndOldTokenVerifyAfterRotations(t *testing.T) {
	inCluster(t, func(f *fixture) {
		old, pin := f.join(f.founder()), Trust{CAHash: must(ParseJoinToken(f.founding.ClientToken)).CAHash}
		for i := range maxChain - 1 {
			name := fmt.Sprintf("lictor%d.example.org", i)
			f.rotateFully(name)
			s := f.join(f.founder())
			f.check(s.has(name) && s.verifiedBy(pin) && s.verifiedBy(Trust{Roots: old.Roots}), "rotation %d: the server does not verify", i)
			f.check(!permits(must(pki.ParseCertificate(s.Roots[0])), "example.org"), "rotation %d lost the name constraint", i)
			old.Chain = s.Chain
			f.check(!old.verifiedBy(Trust{Roots: s.Roots}), "rotation %d: the former CA is still trusted", i)
		}
		f.rotateFully()
		f.check(len(AuthorityOf(f.tx()).Chain) == maxChain, "the chain is not bounded")
	})
}

func TestGossipRotation(t *testing.T) {
	inCluster(t, func(f *fixture) {
		old := f.pool.Keys()
		f.pool.failing = gossip.UseKey
		f.refused(errOf(f.RotateGossipKey(f.t.Context(), acl.AllowAll(), nil)), "safe to run again")
		c := f.join(f.client("c1", "10.0.1.1"))
		f.pool.failing = ""
		must(f.RotateGossipKey(f.t.Context(), acl.AllowAll(), nil))
		f.check(len(f.join(c).GossipKeys) == 1 && c.GossipKeys[0] != old[0], "got the keys %v", c.GossipKeys)
		f.pool.keys = old // a server that missed the rotation is elected
		f.refused(f.call(c), "retired gossip key")
	})
}

func TestRestoreKeepsCurrentRows(t *testing.T) {
	inCluster(t, func(f *fixture) {
		removed, revoked := f.join(f.client("removed", "10.0.1.1")), f.token(TokenRequest{Role: RoleClient})
		backup := f.save()
		f.ok(f.remove(RemoveRequest{Node: "removed"}))
		must(f.RevokeToken(f.t.Context(), acl.AllowAll(), &revoked.ID))
		f.rotateFully()
		newer := f.join(f.client("newer", "10.0.1.2"))
		before := newer.Response
		for _, snapshot := range [][]byte{backup, newFixture(f.t, nil).save()} {
			f.restore(snapshot)
			f.join(newer)
			f.check(newer.AgentToken == before.AgentToken && newer.DNSToken == before.DNSToken && newer.Revision == before.Revision, "the host changed")
			f.refused(f.call(removed), "was removed")
			f.check(!f.hasToken(removed.AgentToken) && JoinTokens.Get(f.tx(), revoked.ID) == nil, "a deleted token is back")
			f.check(f.hasToken(f.founding.ManagementToken) && aclstore.BootstrapIndex(f.tx()) > 0, "ACLs are not bootstrapped")
		}
	})
}

func TestRebuild(t *testing.T) {
	inCluster(t, func(lost *fixture) {
		known, server := lost.join(lost.client("known", "10.0.1.1")), lost.join(lost.server("s2", "10.0.0.2"))
		backup := lost.save()
		newer, late := lost.join(lost.client("newer", "10.0.1.2")), lost.join(lost.client("late", "10.0.1.3"))
		newerServer := lost.join(lost.server("s3", "10.0.0.3"))
		known.joinToken, newer.joinToken, late.joinToken, newerServer.joinToken = "", "", "", ""
		lost.refused(lost.call(newer, func(r *Request) { r.AgentToken = "" }), "not enrolled")
		founding := must(NewFounding(AuthorityOf(lost.tx()), "s1"))
		founding.Rebuild = true
		f := newFixture(lost.t, founding)
		f.restore(backup)

		f.check(f.hasToken(known.AgentToken) && f.join(known).GossipKeys[0] == founding.GossipKey, "the known client lost its token or has the old key")
		f.check(f.hasToken(founding.ManagementToken) && !f.hasToken(lost.founding.AgentToken), "wrong tokens")
		f.refused(f.call(server), "was removed")
		f.refused(f.call(newerServer), "not enrolled")
		f.join(f.server("s2", "10.1.0.2"))
		f.join(lost.client("image", "10.0.1.4"))
		renamed := new(*newer)
		renamed.node = "other"
		f.refused(f.call(renamed), "not enrolled")
		f.refused(f.call(newer, func(r *Request) { _, r.CSR, _ = NewKey() }), "not enrolled")
		f.join(new(*newer))
		f.ok(f.remove(RemoveRequest{Node: "newer", Free: true}))
		f.refused(f.call(newer), "not enrolled")
		time.Sleep(DefaultLifetime + time.Second)
		f.refused(f.call(late), "not enrolled")
	})
}

func TestAdoption(t *testing.T) {
	f, ca := newFixture(t, nil), must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour, Names: []string{"consul", "localhost"}}))
	leaf := tlsconfig.AgentLeaf(RoleClient, "dc1", "consul")
	leaf.Valid = time.Hour
	pair := must(tlsconfig.Issue(ca, leaf))
	token := aclstore.NewLocalToken("secret", "", aclstore.Grants{NodeIdentities: []aclstore.NodeIdentity{{NodeName: "c1", Datacenter: "dc1"}}})
	must(f.cfg.Log.Apply(t.Context(), &aclstore.SetToken{Token: token, Create: true}))
	backup := f.save()
	c := &agent{node: "c1", role: RoleClient, address: "10.0.1.1", key: string(pair.Key), Response: Response{Certificate: string(pair.Cert), AgentToken: "secret"}}
	f.setStatus(c, gossip.StatusAlive)
	f.refused(f.call(c), "does not use enrollment")
	adopt := func(p tlsconfig.Pair) error {
		return errOf(f.Adopt(t.Context(), acl.AllowAll(), &AdoptRequest{CACert: string(p.Cert) + string(p.Key), CAKey: string(p.Key)}))
	}
	f.refused(adopt(pair), "must be a CA")
	f.ok(adopt(ca))
	f.ok(adopt(ca))
	f.refused(adopt(must(tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour}))), "another CA")
	f.ok(f.rotate(RotateRequest{Step: StepTrust}))
	f.refused(f.rotate(RotateRequest{Step: StepSwitch}), "have not enrolled")
	f.refused(f.call(c, func(r *Request) { r.Role = RoleServer }), "not enrolled")
	f.refused(f.call(c, func(r *Request) { r.Proof = nil }), "not enrolled")
	f.refused(f.call(c, func(r *Request) { r.AgentToken = "" }), "not enrolled")
	f.check(f.join(c).AgentToken == "secret" && c.Roots[0] == string(ca.Cert), "the token or the root changed")
	f.ok(f.rotate(RotateRequest{Step: StepSwitch}))
	f.ok(f.remove(RemoveRequest{Node: "c1"}))
	f.restore(backup)
	f.check(!f.hasToken("secret"), "the removed host's token is back")
}

func TestTargetsOmitClientsThatLeft(t *testing.T) {
	inCluster(t, func(f *fixture) {
		for i, status := range []gossip.Status{gossip.StatusAlive, gossip.StatusFailed, gossip.StatusLeft} {
			f.setStatus(f.join(f.client(status.String(), fmt.Sprint("10.0.1.", i+1))), status)
		}
		var got []string
		for _, g := range must(f.Targets(f.t.Context(), acl.AllowAll(), nil)) {
			got = append(got, g.Targets...)
		}
		f.check(slices.Equal(got, []string{"10.0.1.1:8501", "10.0.1.2:8501", "10.0.0.1:8501"}), "got %v", got)
	})
}

// A failed server is still a voter. The others would reject its certificate, so it could not restore a quorum.
func TestRotationWaitsForAFailedServer(t *testing.T) {
	inCluster(t, func(f *fixture) {
		s := f.join(f.server("s2", "10.0.0.2"))
		f.setStatus(s, gossip.StatusFailed)
		f.setStatus(f.join(f.client("c1", "10.0.1.1")), gossip.StatusFailed)
		f.ok(f.rotate(RotateRequest{Step: StepTrust}))
		f.ok(f.rotate(RotateRequest{Step: StepSwitch}))
		f.refused(f.rotate(RotateRequest{Step: StepFinish}), "step: s2.")
		f.setStatus(s, gossip.StatusLeft)
		f.ok(f.rotate(RotateRequest{Step: StepFinish}))
	})
}
