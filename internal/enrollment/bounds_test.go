package enrollment

import (
	"fmt"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/acl"
)

// Autoscaling can fill the table within the lifetime of a certificate.
func TestFullHostTableAdmitsServersAndIsPruned(t *testing.T) {
	inCluster(t, func(f *fixture) {
		failed := f.join(f.client("failed", "10.0.1.2"))
		f.setStatus(failed, gossip.StatusFailed)
		change, notAfter := &Change{Version: version(f.tx())}, FindHost(f.tx(), "failed").NotAfter+1
		for i := range maxHosts {
			change.Hosts = append(change.Hosts, Host{Node: fmt.Sprint(i), Role: RoleClient, NotAfter: notAfter})
		}
		must(f.cfg.Log.Apply(f.t.Context(), change))
		f.refused(f.call(f.client("c1", "10.0.1.1")), "50000 hosts")
		f.check(f.call(f.server("s2", "10.0.0.2")) == nil, "a server cannot join")
		go f.Prune(f.t.Context())
		time.Sleep(pruneInterval + time.Second)
		f.join(f.client("c1", "10.0.1.1"))
		f.check(f.hasToken(failed.AgentToken), "a failed member was pruned")
	})
}

func TestFullTablesEvictOnlyInvalidTokensAndFreedRemovals(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.join(f.client("c1", "10.0.1.1"))
		change := &Change{Version: version(f.tx())}
		for i := range maxJoinTokens - count(JoinTokens.All(f.tx())) {
			change.JoinTokens = append(change.JoinTokens, TokenRecord{ID: fmt.Sprint(i)})
		}
		for i := range maxRemovals {
			change.Removals = append(change.Removals, Removal{Node: fmt.Sprint(i), TokenHash: fmt.Sprint(i), Blocked: true})
		}
		must(f.cfg.Log.Apply(f.t.Context(), change))
		f.refused(errOf(f.CreateToken(f.t.Context(), acl.AllowAll(), &TokenRequest{Role: RoleClient})), "revoke one")
		time.Sleep(DefaultServerTokenTTL)
		f.token(TokenRequest{Role: RoleClient})
		f.check(count(JoinTokens.All(f.tx())) == maxJoinTokens, "the expired token remains")

		f.refused(f.remove(RemoveRequest{Node: "c1"}), "free one")
		f.ok(f.remove(RemoveRequest{Node: "7", Free: true}))
		f.ok(f.remove(RemoveRequest{Node: "c1"}))
		f.check(Removals.Get(f.tx(), "7") == nil && count(Removals.All(f.tx())) == maxRemovals, "the freed removal remains")
	})
}
