package enrollment

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
)

// Security rule 1, server identity: an agent verifies the pinned CA and the server name.
func TestOnlyServersOfThePinnedCAVerify(t *testing.T) {
	inCluster(t, func(f *fixture) {
		pin, server := Trust{CAHash: must(ParseJoinToken(f.founding.ClientToken)).CAHash}, f.join(f.founder())
		f.check(server.verifiedBy(pin) && server.verifiedBy(Trust{Roots: server.Roots}), "the server does not verify")
		f.check(!server.verifiedBy(Trust{}), "the zero value trusts a server")
		other := newFixture(f.t, must(NewFounding(testAuthority(), "s1")))
		for _, a := range []*agent{f.join(f.client("server", "10.0.1.1")), other.join(other.founder())} {
			a.Chain = append(a.Chain, server.Chain...)
			f.check(!a.verifiedBy(pin), "%s %s verifies with the cluster's chain", a.role, a.node)
		}
	})
}

// Security rules 1 and 2: no response, log or audit record has the signing key, and only a host's response has its secrets.
func TestSecretsStayOutOfResponsesAndLogs(t *testing.T) {
	inCluster(t, func(f *fixture) {
		ctx, az := f.t.Context(), acl.AllowAll()
		step := must(f.RotateCA(ctx, az, &RotateRequest{Step: StepTrust}))
		client, server := f.join(f.client("c1", "10.0.1.1")), f.join(f.server("s2", "10.0.0.2"))
		f.refused(f.call(f.client("c1", "10.0.1.2")), "belongs to")
		roots, _, _ := ReadRoots(f.tx(), az, nil)
		public := fmt.Sprint(step, roots, must(f.Status(ctx, az, nil)), must(f.ListTokens(ctx, az, nil)), f.audited, f.logged.String(),
			string(must(json.Marshal(ClusterOf(f.tx())))))
		for i, secret := range []string{"PRIVATE KEY", client.AgentToken, client.DNSToken, client.GossipKeys[0], must(ParseJoinToken(client.joinToken)).Secret} {
			f.check(!strings.Contains(public, secret), "secret %d is public", i)
		}
		f.check(!strings.Contains(fmt.Sprint(client.Response, server.Response), "PRIVATE KEY"), "a response has a private key")
	})
}

// Security rule 2, client permissions.
func TestClientGetsOnlyItsNodeAndDNS(t *testing.T) {
	inCluster(t, func(f *fixture) {
		asServer := func(r *Request) { r.Role = RoleServer }
		f.refused(f.call(f.client("c1", "10.0.1.1"), asServer), "is for the role client")
		c := f.join(f.client("c1", "10.0.1.1"))
		f.refused(f.call(c, asServer), "enrolled as the client")
		f.refused(f.call(c, func(r *Request) { r.Node, r.JoinSecret = "s1", "" }, asServer), "not enrolled")
		f.refused(f.call(c, func(r *Request) { r.AgentToken, r.JoinSecret = c.DNSToken, "" }), "not enrolled")
		f.refused(f.call(f.client("s1", "10.0.0.1")), "belongs to the server")
		f.refused(f.call(f.client(`x" {}`, "10.0.1.1")), "node name must")
		must(f.cfg.Log.Apply(f.t.Context(), &catalog.Register{Node: "external", Address: "10.9.9.9"}))
		f.refused(f.call(f.client("external", "10.0.1.1")), "in the catalog")
		own := aclstore.Grants{NodeIdentities: []aclstore.NodeIdentity{{NodeName: "c1", Datacenter: "dc1"}}}
		for secret, want := range map[string]aclstore.Grants{c.AgentToken: own, c.DNSToken: aclstore.DNSGrants()} {
			got := aclstore.FindSecret(f.tx(), secret).Grants
			f.check(reflect.DeepEqual(got, want), "got the grants %v, want %v", got, want)
		}
	})
}

// Security rule 3, node names.
func TestNameIsTakenOnlyFromAStoppedHostAtItsAddress(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		f.setStatus(c, gossip.StatusAlive)
		f.refused(f.call(f.client("C1", c.address)), "live agent")
		f.setStatus(c, gossip.StatusFailed)
		f.refused(f.call(f.client("c1", "10.0.1.2"), func(r *Request) { r.Address = c.address }), "lictor cluster remove -free c1")
		f.join(f.client("c1", c.address))
		f.check(!f.hasToken(c.AgentToken) && !f.hasToken(c.DNSToken), "the former host's tokens remain")
	})
}

// Security rule 3, node names.
func TestCopyNeverDisplacesALiveOriginal(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		f.setStatus(c, gossip.StatusAlive)
		moved := new(*c)
		moved.address = "10.0.1.2"
		f.refused(f.call(moved), "is a copy")
		f.ok(f.call(moved, func(r *Request) { r.Address = c.address }))
		f.check(FindHost(f.tx(), "c1").Address == c.address && !moved.has(moved.address), "a request through NAT moved the host")
		f.setStatus(c, gossip.StatusLeft)
		f.check(f.join(moved).has(moved.address), "a host that moved lacks its new address")
	})
}

// Security rule 4, certificate names.
func TestClientNeverGetsAServersName(t *testing.T) {
	inCluster(t, func(f *fixture) {
		names := []string{"server.dc1.consul", "consul.service.consul", "consul.service.dc1.consul", "lictor.example.com", "10.0.0.1"}
		for _, name := range names {
			f.check(f.join(f.founder()).has(name), "the server lacks %s", name)
		}
		token := f.token(TokenRequest{Role: RoleClient, DNSNames: []string{"*.example.com"}, IPAddresses: []string{"::ffff:10.0.0.1", "10.5.5.5"}})
		names = append(names, "server.node.consul", "s1.example.com")
		for _, node := range append([]string{"server", "consul.service", "Lictor"}, names...) {
			time.Sleep(time.Second)
			c := f.join(&agent{node: node, role: RoleClient, address: "10.0.0.1", joinToken: token.Token})
			for _, name := range names {
				f.check(!c.has(name), "the client %s has %s", node, name)
			}
		}
		c := &agent{node: "web", role: RoleClient, address: "10.0.1.1", joinToken: token.Token}
		f.ok(f.call(c, func(r *Request) { r.Address = "10.7.7.7" }))
		got := fmt.Sprint(c.leaf().DNSNames, c.leaf().IPAddresses)
		f.check(got == "[client.dc1.consul localhost web.node.consul web.node.dc1.consul web.example.com] [127.0.0.1 ::1 10.0.1.1 10.5.5.5]", "got %s", got)
		for name, text := range map[string]string{"*.service.consul": "reserved", "lictor.example.com": "reserved", "example.org": "name constraint"} {
			f.refused(errOf(f.CreateToken(f.t.Context(), acl.AllowAll(), &TokenRequest{Role: RoleClient, DNSNames: []string{name}})), text)
		}
	})
}

// Security rule 5, join tokens. TestRPCPermissions in package agent checks who may create one.
func TestJoinTokensAreHashedLimitedAndRevocable(t *testing.T) {
	inCluster(t, func(f *fixture) {
		once := f.token(TokenRequest{Role: RoleClient, MaxUses: 1})
		f.check(!bytes.Contains(f.save(), []byte(must(ParseJoinToken(once.Token)).Secret)), "the state has the secret")
		host := func(node string) *agent {
			return &agent{node: node, role: RoleClient, address: "10.0.1.1", joinToken: once.Token}
		}
		f.join(host("c1")) // its response is lost
		c := f.join(f.join(host("c1")))
		f.refused(f.call(host("c1")), "no uses left")
		f.refused(f.call(host("c2")), "no uses left")
		must(f.RevokeToken(f.t.Context(), acl.AllowAll(), &once.ID))
		f.refused(f.call(host("c2")), "revoked")
		f.join(c)

		later := f.server("s2", "10.0.0.2")
		later.joinToken = f.token(TokenRequest{Role: RoleServer}).Token
		time.Sleep(DefaultServerTokenTTL)
		f.refused(f.call(later), "expired")
		f.refused(f.call(f.server("s2", "10.0.0.2")), "expired")
		f.join(f.client("c3", "10.0.1.3"))
	})
}

// Security rule 6, removal.
func TestRemovedHostNeverEnrollsByItself(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		f.setStatus(c, gossip.StatusFailed)
		removed := must(f.Remove(f.t.Context(), acl.AllowAll(), &RemoveRequest{Node: "c1"}))
		f.check(removed.Blocked && removed.JoinToken != nil && f.member("c1") == nil, "got %+v and the member %v", removed, f.member("c1"))
		f.check(!f.hasToken(c.AgentToken) && !f.hasToken(c.DNSToken), "the tokens remain")
		f.refused(f.call(f.client("C1", c.address)), "blocked")
		f.ok(f.remove(RemoveRequest{Node: "c1", Free: true}))
		f.refused(f.call(c), "was removed")
		f.join(f.client("c1", "10.0.1.2"))
		f.refused(f.remove(RemoveRequest{Node: "unknown"}), "no host")
	})
}

// Security rule 6, removal.
func TestRemovedServerDoesNotGetTheNextCA(t *testing.T) {
	inCluster(t, func(f *fixture) {
		s := f.join(f.server("s2", "10.0.0.2"))
		f.setStatus(s, gossip.StatusAlive)
		f.refused(f.remove(RemoveRequest{Node: "s2"}), "is alive")
		f.ok(f.remove(RemoveRequest{Node: "s2", Force: true}))
		f.refused(f.rotate(RotateRequest{Step: StepTrust}), "removed server s2")
		f.setStatus(s, gossip.StatusLeft)
		f.rotateFully()
	})
}

// Security rule 7, requests.
func TestRequestsAreLimitedAndAudited(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.refused(f.call(f.client("c1", "10.0.1.1"), func(r *Request) { r.Proof = make([]byte, maxRequestBytes) }), "larger than")
		f.audited = nil
		unknown := &agent{node: "c1", role: RoleClient}
		for i := range renewalRate {
			unknown.address = fmt.Sprint("10.0.2.", i/sourceRate)
			f.refused(f.call(unknown), "not enrolled")
		}
		f.refused(f.call(unknown), "too many")
		f.join(f.client("c1", "10.0.1.1"))
		last := f.audited[len(f.audited)-1]
		f.check(len(f.audited) == renewalRate+1 && f.audited[0].Err != nil, "got %d audit records", len(f.audited))
		f.check(last.Err == nil && last.Source == "10.0.1.1" && strings.HasPrefix(last.Credential, "join token "), "got %+v", last)
	})
}

// Security rule 7: the records of departed hosts are bounded.
func TestOnlyTheOldestDepartedClientsArePruned(t *testing.T) {
	inCluster(t, func(f *fixture) {
		gone, failed := f.join(f.client("gone", "10.0.1.1")), f.join(f.client("failed", "10.0.1.2"))
		f.setStatus(failed, gossip.StatusFailed)
		change := &Change{Version: version(f.tx())}
		for i := range maxDeparted {
			change.Hosts = append(change.Hosts, Host{Node: fmt.Sprint(i), Role: RoleClient, NotAfter: FindHost(f.tx(), "gone").NotAfter + 1})
		}
		must(f.cfg.Log.Apply(f.t.Context(), change))
		f.check(must(f.planPrune(f.tx())) == nil, "a host with a valid certificate would be pruned")
		time.Sleep(DefaultLifetime)
		go f.Prune(f.t.Context())
		time.Sleep(pruneInterval + time.Second)
		hosts := count(Hosts.All(f.tx()))
		f.check(hosts == maxDeparted+2 && !f.hasToken(gone.AgentToken), "%d hosts remain", hosts)
		f.check(strings.Contains(f.logged.String(), "client agents have left or were reaped"), "the log has no reason")
	})
}

func FuzzParseJoinToken(f *testing.F) {
	f.Add(must(NewFounding(testAuthority(), "s1")).ClientToken + "\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		if token, err := ParseJoinToken(text); err == nil && token.Encode() != strings.TrimSpace(text) {
			t.Errorf("%q became %q", text, token.Encode())
		}
	})
}
