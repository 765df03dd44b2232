package local

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/health"
	"lictor/internal/acl"
	"lictor/internal/mesh/serviceconfig"
	"lictor/internal/rpc"
)

// revoke makes the catalog reject writes with a token.
func (b *fixture) revoke(revoked string) {
	b.mem.failWith(func(token string, r *catalog.Register, d *catalog.Deregister) error {
		if token == revoked && (r != nil || d != nil) {
			return acl.ErrNotFound
		}
		return nil
	})
}

func (b *fixture) wantInCatalog(status string, ids ...string) {
	b.t.Helper()
	synctest.Wait()
	for _, id := range ids {
		if c := b.mem.check(id); c == nil || c.Status != status {
			b.t.Errorf("catalog check %s is %+v, want %s", id, c, status)
		}
	}
}

func (b *fixture) wantSyncFailures(want int, cause string) {
	b.t.Helper()
	synctest.Wait()
	if got, err := b.SyncFailures(); got != want || (err == nil) != (want == 0) || err != nil && !strings.Contains(err.Error(), cause) {
		b.t.Errorf("%d sync failures (%v), want %d (%s)", got, err, want, cause)
	}
}

// centralTokens is a CentralConfig that records the token of the last request. Its blocking queries last a minute.
type centralTokens struct{ last atomic.Value }

func (c *centralTokens) Resolve(ctx context.Context, token string, _ serviceconfig.Request, index uint64) (*serviceconfig.Resolved, uint64, error) {
	c.last.Store(token)
	if index > 0 {
		select {
		case <-time.After(time.Minute):
		case <-ctx.Done():
		}
	}
	return &serviceconfig.Resolved{}, 1, ctx.Err()
}

func TestConfigFileTokenRotation(t *testing.T) {
	var token atomic.Value
	token.Store("old")
	central := &centralTokens{}
	running(t, func(c *Config) {
		c.Central = central
		c.Tokens = func() Tokens { return Tokens{Agent: "agent", Default: "old", ConfigFile: token.Load().(string)} }
		c.Definitions = Definitions{
			Services: []*catalog.ServiceDefinition{withSidecar("shop", httpCheck())},
			Checks:   []*catalog.CheckDefinition{httpNamed("disk")},
		}
	}, func(b *fixture) {
		added := httpNamed("added")
		added.ServiceID = "shop"
		b.must(b.RegisterCheck(b.t.Context(), added, ""))
		token.Store("new")
		b.revoke("old")
		ids := []string{"service:shop", "service:shop-sidecar-proxy:1", "disk", "added"}
		for _, id := range ids {
			b.runner.report(id, catalog.Warning, "")
		}
		b.wantInCatalog(catalog.Warning, ids...)
		time.Sleep(2 * time.Minute)
		if got := central.last.Load(); got != "new" {
			b.t.Errorf("central configuration is read with token %q", got)
		}
	})
}

func TestCheckFollowsServiceToken(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "shop", Token: "old"})
		added := httpNamed("added")
		added.ServiceID = "shop"
		b.must(b.RegisterCheck(b.t.Context(), added, ""))
		b.register(&catalog.ServiceDefinition{Name: "shop", Token: "new"})
		b.revoke("old")
		b.runner.report("added", catalog.Warning, "")
		b.wantInCatalog(catalog.Warning, "added")
	})
}

// echoToken is an AliasSource that returns the query's token as the node name.
type echoToken struct{}

func (echoToken) Aliased(_ context.Context, q health.AliasQuery) (health.AliasState, error) {
	return health.AliasState{Node: q.Token}, nil
}

func TestRemoteAliasKeepsItsTokenAfterRestart(t *testing.T) {
	b := open(t, func(c *Config) { c.DataDir = t.TempDir() })
	defer b.Stop()
	b.must(b.RegisterCheck(t.Context(), &catalog.CheckDefinition{Name: "alias", AliasNode: "other", Token: "own"}, ""))
	after := crash(t, b, func(c *Config) { c.Health.Alias = echoToken{} })
	defer after.Stop()
	if got, err := after.Aliased(t.Context(), health.AliasQuery{Node: "other", Check: "alias"}); err != nil || got.Node != "own" {
		t.Errorf("the alias check reads with token %q, error %v", got.Node, err)
	}
}

func TestSyncFailures(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "shop", Token: "shop", Check: httpCheck()})
		b.wantSyncFailures(0, "")

		b.revoke("shop")
		b.runner.report("service:shop", catalog.Passing, "")
		b.wantSyncFailures(1, `check "service:shop": ACL not found`)
		time.Sleep(10 * time.Minute)
		b.wantSyncFailures(1, "ACL not found")
		b.mem.failWith(nil)
		b.ServersChanged()
		b.wantSyncFailures(0, "")

		b.mem.failWith(func(string, *catalog.Register, *catalog.Deregister) error {
			return rpc.Errorf(rpc.NoLeader, "No cluster leader")
		})
		b.runner.report("service:shop", catalog.Critical, "")
		b.wantSyncFailures(1, "No cluster leader")
		b.mem.failWith(nil)
		time.Sleep(time.Minute)
		b.wantSyncFailures(0, "")
	})
}

// A full sync reads the catalog with the agent token. Checks with a valid token must be synced even if that read is denied.
func TestInvalidAgentTokenDoesNotBlockChecks(t *testing.T) {
	running(t, nil, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "shop", Token: "shop", Check: httpCheck()})
		b.revoke("shop")
		b.runner.report("service:shop", catalog.Warning, "")
		b.wantInCatalog(catalog.Critical, "service:shop")
		b.mem.failWith(func(token string, _ *catalog.Register, _ *catalog.Deregister) error {
			if token != "shop" {
				return acl.ErrNotFound
			}
			return nil
		})
		b.ServersChanged()
		b.wantInCatalog(catalog.Warning, "service:shop")
	})
}

// An HTTP client without a token must not borrow the permissions of the config file token.
func TestConfigFileTokenAppliesOnlyToFiles(t *testing.T) {
	tokens := Tokens{ConfigFile: "config"}
	for _, c := range []struct {
		source    Source
		own, want string
	}{{File, "", "config"}, {File, "own", "own"}, {API, "", ""}, {API, "own", "own"}} {
		if got := tokens.forEntry(&entry{source: c.source, token: c.own}); got != c.want {
			t.Errorf("a %s registration with token %q syncs with %q, want %q", c.source, c.own, got, c.want)
		}
	}
}
