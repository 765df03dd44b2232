package enrollment

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/gossip"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

func numbered(format string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(format, i+1))
	}
	return all
}

func TestSyncIsRateLimitedPerAddress(t *testing.T) {
	inPrimary(t, func(p *primary) {
		must(p.sync(p.joinRequest("dc2")))
		syncFrom := func(source string) error {
			return errOf(Federator{p.Service}.Sync(rpc.WithSource(p.t.Context(), source), nil, &SyncRequest{Datacenter: "dc2"}))
		}
		p.audited = nil
		for range sourceRate {
			p.refused(syncFrom("10.2.0.1"), "needs a server certificate")
		}
		p.refused(syncFrom("10.2.0.1"), "too many")
		warnings := strings.Count(p.logged.String(), "level=WARN")
		p.check(len(p.audited) == sourceRate && warnings == 1, "got %d audit records and %d warnings", len(p.audited), warnings)
		p.refused(syncFrom("10.2.0.2"), "needs a server certificate")
		time.Sleep(time.Second)
		p.refused(syncFrom("10.2.0.1"), "needs a server certificate")
	})
}

func TestRepeatedRefusalIsLoggedOnceAMinute(t *testing.T) {
	inCluster(t, func(f *fixture) {
		for range 4 {
			f.refused(f.call(&agent{node: "c1", role: RoleClient, address: "10.0.1.1"}), "not enrolled")
			time.Sleep(25 * time.Second)
		}
		f.check(strings.Count(f.logged.String(), "level=WARN") == 2, "want two warnings, got:\n%s", &f.logged)
	})
}

func TestOversizedRequestsAreRefused(t *testing.T) {
	inPrimary(t, func(p *primary) {
		join := p.joinRequest("dc2")
		join.Reserved = []string{strings.Repeat("x", maxRequestBytes)}
		p.refused(errOf(p.sync(join)), "larger than")
		for text, r := range map[string]TokenRequest{
			"description must have at most": {Description: strings.Repeat("x", maxDescription+1)},
			"IP addresses are allowed":      {IPAddresses: numbered("10.5.0.%d", maxNames+1)},
			"DNS names are allowed":         {DNSNames: numbered("n%d.example.com", maxNames+1)},
		} {
			r.Role = RoleClient
			p.refused(errOf(p.CreateToken(p.t.Context(), acl.AllowAll(), &r)), text)
		}
	})
}

func TestRepeatedJoinsAddBoundedNames(t *testing.T) {
	inCluster(t, func(f *fixture) {
		c := f.join(f.client("c1", "10.0.1.1"))
		add := func(names, addresses []string) error {
			c.joinToken = f.token(TokenRequest{Role: RoleClient, DNSNames: names, IPAddresses: addresses}).Token
			return f.call(c, func(r *Request) { r.AddNames = true })
		}
		f.ok(add(numbered("n%d.example.com", maxNames), numbered("10.5.0.%d", maxNames)))
		f.refused(add([]string{"more.example.com"}, nil), "a host can have at most")
		f.refused(add(nil, []string{"10.6.0.1"}), "a host can have at most")
	})
}

func TestGossipRotationsRunInTurnAndRetireBoundedKeys(t *testing.T) {
	inCluster(t, func(f *fixture) {
		f.slowDown()
		var rotations sync.WaitGroup
		mostKeys := 0
		keyring := f.cfg.Keyring
		f.cfg.Keyring = func(ctx context.Context, az acl.Authorizer, r *gossip.KeyringRequest) ([]gossip.KeyringResponse, error) {
			mostKeys = max(mostKeys, len(f.pool.keys))
			return keyring(ctx, az, r)
		}
		for range maxRetiredKeys + 1 {
			rotations.Go(func() { must(f.RotateGossipKey(f.t.Context(), acl.AllowAll(), nil)) })
		}
		rotations.Wait()
		retired := len(ClusterOf(f.tx()).RetiredGossipKeys)
		f.check(mostKeys == 2 && retired == maxRetiredKeys, "the keyring had up to %d keys, and %d are retired", mostKeys, retired)
	})
}

func TestInterruptedWANRotationsRunInTurnAndLeaveBoundedKeys(t *testing.T) {
	inPrimary(t, func(p *primary) {
		must(p.sync(p.joinRequest("dc2"))) // it never confirms a key
		start, results := time.Now(), make(chan error, maxWANKeys)
		for range maxWANKeys {
			go func() { results <- errOf(Federator{p.Service}.RotateWANKey(p.t.Context(), acl.AllowAll(), new(false))) }()
		}
		for range maxWANKeys {
			p.refused(<-results, "have not received the new WAN key")
		}
		keys := len(FederationOf(p.tx()).Members.WANKeys)
		p.check(keys == maxWANKeys && time.Since(start) >= maxWANKeys*hostsWait, "got %d keys after %s", keys, time.Since(start))
	})
}

func TestChangesWaitForARestore(t *testing.T) {
	inCluster(t, func(f *fixture) {
		start := time.Now()
		time.AfterFunc(time.Second, Carrier{Service: f.Service}.Pause())
		f.token(TokenRequest{Role: RoleClient})
		f.check(time.Since(start) == time.Second, "a change took %s during a restore of 1s", time.Since(start))
	})
}
