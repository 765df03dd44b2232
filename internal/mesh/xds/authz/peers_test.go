package authz

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/intentionmodel"
)

const localGateway = "spiffe://new.consul/gateway/mesh/dc/dc1"

// testPeers share a trust domain. Only east has intentions in a random policy.
func testPeers() []Peer {
	return []Peer{{"east", []string{"peer.consul", "former.consul"}, "dc9"}, {"north", []string{"peer.consul"}, "dc9"}}
}

func withPeers(p Policy, relayed ...Peer) Policy {
	p.RefuseGateway, p.Datacenter, p.RelayedPeers = true, "dc1", relayed
	return p
}

// peerModel returns the policy that a peer's services would have if they were local: the peer's own intentions decide. If none
// applies, a local wildcard can only restrict a default allow. A deny does so before permissions do.
func peerModel(model intentionmodel.Policy, peer, source string) intentionmodel.Policy {
	own := intentionmodel.Policy{DefaultAllow: model.DefaultAllow}
	var wildcards []*configentry.Intention
	for _, i := range model.Intentions {
		local := *i
		local.SourcePeer = ""
		switch {
		case i.SourcePeer == peer && (i.SourceName == source || i.SourceName == "*"):
			own.Intentions = append(own.Intentions, &local)
		case i.SourcePeer == "" && i.SourceName == "*":
			wildcards = append(wildcards, i)
		}
	}
	if slices.ContainsFunc(wildcards, func(i *configentry.Intention) bool { return i.Action == "deny" }) {
		own.Intentions = append(own.Intentions, &configentry.Intention{SourceName: "*", DestinationName: "*", Action: "deny"})
	}
	if len(own.Intentions) > 0 || !model.DefaultAllow {
		return own
	}
	return intentionmodel.Policy{DefaultAllow: true, Intentions: wildcards}
}

// request returns a call on a connection with an identity. Its PeerHeader is absent if claim is empty.
func request(c intentionmodel.Call, id, claim string, compiled map[string]*regexp.Regexp) evaluator {
	e := evaluator{
		spiffeID: id, path: c.Path, headers: map[string]string{":method": c.Method}, compiled: compiled,
		metadata: map[string]string{"jwt_payload_" + c.Provider + "/iss": c.Provider, "jwt_payload_" + c.Provider + "/user/role": c.Role},
	}
	if c.Team != "" {
		e.headers["team"] = c.Team
	}
	if claim != "" {
		e.headers[PeerHeader] = claim
	}
	return e
}

func TestPeerRulesFollowModel(t *testing.T) {
	compiled, allowed := map[string]*regexp.Regexp{}, map[bool]int{}
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 0))
		model, peer := intentionmodel.RandomPolicy(r), intentionmodel.Pick(r, testPeers()...)
		relayed, direct := withPeers(policyOf(model), testPeers()...).rules(true), withPeers(policyOf(model)).ForPeer(peer).rules(false)
		for range 20 {
			c := intentionmodel.RandomCall(r)
			id, want := ca.ServiceID(intentionmodel.Pick(r, peer.TrustDomains...), "dc9", c.Source).String(), peerModel(model, peer.Name, c.Source)
			claim := peer.Name + " " + id
			allowed[want.Allows(true, c)]++
			for name, result := range map[string][2]bool{
				"HTTP":            {request(c, localGateway, claim, compiled).allows(relayed), want.Allows(true, c)},
				"TCP":             {request(c, id, "", compiled).allows(direct), want.Allows(false, c)},
				"a local service": {request(c, ca.ServiceID("new.consul", "dc1", c.Source).String(), claim, compiled).allows(relayed), model.Allows(true, c)},
			} {
				if result[0] != result[1] {
					t.Fatalf("seed %d, %s: allowed = %t for %+v with %q under %s", seed, name, result[0], c, claim, model)
				}
			}
		}
	}
	if allowed[true] < 1000 || allowed[false] < 1000 {
		t.Errorf("the model's decisions are one-sided: %v", allowed)
	}
}

func TestGatewayNeedsOneCallerOfRelayedPeer(t *testing.T) {
	compiled := map[string]*regexp.Regexp{}
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		p, c := policyOf(intentionmodel.RandomPolicy(r)), intentionmodel.RandomCall(r)
		id := ca.ServiceID("peer.consul", "dc9", c.Source).String()
		claim, rules := "east "+id, withPeers(p, testPeers()[0]).rules(true)
		for _, forged := range []string{"", "north " + id, "x" + claim, claim + "," + id, strings.Replace(claim, "dc9", "dc1", 1),
			strings.Replace(claim, "peer.consul", "new.consul", 1), "east spiffe://peer.consul/gateway/mesh/dc/dc9"} {
			if request(c, localGateway, forged, compiled).allows(rules) {
				t.Fatalf("seed %d: the gateway is allowed with %q", seed, forged)
			}
		}
		if request(c, strings.Replace(localGateway, "dc1", "dc2", 1), claim, compiled).allows(rules) {
			t.Fatalf("seed %d: another datacenter's gateway is allowed", seed)
		}
		for _, http := range []bool{false, true} {
			if request(c, localGateway, claim, compiled).allows(withPeers(p).rules(http)) {
				t.Fatalf("seed %d, HTTP %t: the gateway is allowed at a service that is not exported", seed, http)
			}
		}
	}
}

func TestCoveringGrantsRevokeNothingFromPeers(t *testing.T) {
	east, widened := testPeers()[0], 0
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 0))
		old, http := intentionmodel.RandomPolicy(r), r.IntN(2) > 0
		next := mutate(r, old)
		grants := func(model intentionmodel.Policy) Grants {
			if http {
				return withPeers(policyOf(model), east).Grants(true)
			}
			return policyOf(model).ForPeer(east).Grants(false)
		}
		before, after := grants(old), grants(next)
		if !after.Covers(before) {
			continue
		}
		if after.Digest() != before.Digest() {
			widened++
		}
		for range 30 {
			if c := intentionmodel.RandomCall(r); peerModel(old, "east", c.Source).Allows(http, c) && !peerModel(next, "east", c.Source).Allows(http, c) {
				t.Fatalf("seed %d, HTTP %t: %+v is revoked from %s to %s", seed, http, c, old, next)
			}
		}
	}
	if widened < 30 {
		t.Errorf("only %d changes counted as widening", widened)
	}
}

func TestGrantsWhenPeersChange(t *testing.T) {
	p, east := policyOf(intentionmodel.Policy{DefaultAllow: true}), testPeers()[0]
	without, with := withPeers(p).Grants(true), withPeers(p, east).Grants(true)
	if !with.Covers(without) || !without.Covers(with) {
		t.Error("adding or removing a peer drains the other callers")
	}
	if without.Digest() != p.Grants(true).Digest() {
		t.Error("the first peering changes the digest of a service that is not exported")
	}
	if east.Datacenter = "other"; withPeers(p, east).Grants(true).Covers(with) {
		t.Error("another identity of a peer revokes nothing")
	}
}
