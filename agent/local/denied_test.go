package local

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

// noFullSync keeps periodic full syncs out of a test.
func noFullSync(c *Config) { c.SyncInterval = 24 * time.Hour }

// attempts counts the writes that were sent with a token.
func (m *fakeCatalog) attempts(token string) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, used := range m.tokens {
		if used == token {
			n++
		}
	}
	return n
}

func TestDeniedRegistrationIsRetriedSoon(t *testing.T) {
	for name, denial := range map[string]error{"token": acl.ErrNotFound, "policy": rpc.Errorf(rpc.PermissionDenied, "Permission denied")} {
		for _, lag := range []time.Duration{100 * time.Millisecond, 5 * time.Second, 50 * time.Second} {
			t.Run(fmt.Sprintf("%s replicates after %s", name, lag), func(t *testing.T) {
				running(t, noFullSync, func(b *fixture) {
					b.mem.failWith(func(string, *catalog.Register, *catalog.Deregister) error { return denial })
					b.register(&catalog.ServiceDefinition{Name: "shop", Token: "new", Check: httpCheck()})
					time.Sleep(lag)
					b.runner.report("service:shop", catalog.Passing, "")
					b.wantSyncFailures(2, denial.Error())
					b.mem.failWith(nil)
					time.Sleep(max(time.Second, lag))
					b.wantInCatalog(catalog.Passing, "service:shop")
					b.wantSyncFailures(0, "")
					if len(b.table.denied) != 0 {
						b.t.Errorf("denials are retained after a successful write: %v", b.table.denied)
					}
				})
			})
		}
	}
}

func TestDeniedNodeIsRetriedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := open(t, noFullSync)
		defer b.Stop()
		b.revoke("")
		b.Start()
		synctest.Wait()
		b.mem.failWith(nil)
		time.Sleep(2 * time.Second)
		if b.mem.count() != 1 {
			t.Errorf("%d writes, want the node's registration", b.mem.count())
		}
	})
}

func TestPermanentDenialIsRetriedOnlyBriefly(t *testing.T) {
	var log bytes.Buffer
	running(t, func(c *Config) {
		noFullSync(c)
		c.Log = slog.New(slog.NewTextHandler(&log, nil))
	}, func(b *fixture) {
		b.revoke("revoked")
		shop := func(token string) {
			b.register(&catalog.ServiceDefinition{Name: "shop", Token: token, Check: httpCheck()})
		}
		shop("revoked")
		time.Sleep(time.Hour)
		synctest.Wait()
		if writes, warnings := b.mem.attempts("revoked"), strings.Count(log.String(), "level=WARN"); writes != 8 || warnings != 2 {
			b.t.Errorf("%d writes and %d warnings, want 8 and 2", writes, warnings)
		}

		before := b.mem.attempts("revoked")
		shop("revoked")
		time.Sleep(time.Hour)
		if got := b.mem.attempts("revoked") - before; got != 1 {
			b.t.Errorf("%d writes after registering with the same token, want 1", got)
		}

		b.revoke("new")
		shop("new")
		b.mem.failWith(nil)
		time.Sleep(2 * time.Second)
		b.wantSyncFailures(0, "")
	})
}

// Retries that all fall on the same instants get only one write past a rate quota each time.
func TestRateLimitedWritesAreSyncedAtTheQuotasRate(t *testing.T) {
	running(t, noFullSync, func(b *fixture) {
		var admitted time.Time
		b.mem.failWith(func(_ string, r *catalog.Register, _ *catalog.Deregister) error {
			if r == nil {
				return nil
			}
			if time.Since(admitted) < time.Second {
				return reason.With(rpc.Errorf(rpc.Limited, "MaxWriteRate is 1"), reason.Quota)
			}
			admitted = time.Now()
			return nil
		})
		for i := range 20 {
			b.register(&catalog.ServiceDefinition{Name: fmt.Sprint("shop-", i)})
		}
		b.wantSyncFailures(19, "MaxWriteRate")
		time.Sleep(2 * time.Minute)
		b.wantSyncFailures(0, "")
	})
}

// denyAsServers denies the checks of a service that the catalog lacks, and every write with one of the given tokens.
func (m *fakeCatalog) denyAsServers(tokens ...string) {
	m.failWith(func(token string, r *catalog.Register, _ *catalog.Deregister) error {
		orphan := r != nil && r.Service == nil && slices.ContainsFunc(r.Checks, func(c *catalog.Check) bool { return m.services[c.ServiceID] == nil })
		if orphan || slices.Contains(tokens, token) {
			return rpc.Errorf(rpc.PermissionDenied, "Permission denied")
		}
		return nil
	})
}

func (m *fakeCatalog) fullSyncs() int {
	synctest.Wait()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reads
}

func TestRemovedInstanceReturnsWhenItRecovers(t *testing.T) {
	running(t, noFullSync, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web", Token: "web", Check: httpCheck()})
		b.register(&catalog.ServiceDefinition{Name: "db", Token: "db", Check: httpCheck()})
		synctest.Wait()
		b.mem.denyAsServers("db")
		b.runner.report("service:db", catalog.Passing, "") // another token's denial must not delay web
		for range 3 {
			b.runner.report("service:web", catalog.Critical, "")
			b.wantInCatalog(catalog.Critical, "service:web")
			b.must(b.mem.Deregister(b.t.Context(), "", &catalog.Deregister{ServiceID: "web"}))
			b.runner.report("service:web", catalog.Passing, "")
			time.Sleep(3 * time.Second)
			b.wantInCatalog(catalog.Passing, "service:web")
		}
	})
}

func TestTokenWithoutPermissionCausesOneFullSync(t *testing.T) {
	for _, size := range []struct{ services, checks int }{{1, 1}, {1, 20}, {20, 1}} {
		t.Run(fmt.Sprintf("%d services with %d checks", size.services, size.checks), func(t *testing.T) {
			running(t, noFullSync, func(b *fixture) {
				b.register(&catalog.ServiceDefinition{Name: "allowed", Token: "other", Check: httpCheck()})
				ids := []string{"service:allowed"}
				for i := range size.services {
					def := &catalog.ServiceDefinition{Name: fmt.Sprint("web", i), Token: "narrowed"}
					for j := range size.checks {
						check := httpCheck()
						check.ID = fmt.Sprint(def.Name, "-", j)
						def.Checks, ids = append(def.Checks, check), append(ids, check.ID)
					}
					b.register(def)
				}
				before := b.mem.fullSyncs()
				b.mem.denyAsServers("narrowed")
				for round := range 6 {
					for _, id := range ids {
						b.runner.report(id, []string{catalog.Passing, catalog.Critical}[round%2], "")
						time.Sleep(5 * time.Second)
					}
					b.ServersChanged() // like a periodic full sync, it finds every second round equal to the catalog
					time.Sleep(5 * time.Second)
					before++
				}
				if got := b.mem.fullSyncs() - before; got != 1 {
					b.t.Errorf("the denials caused %d full syncs, want 1", got)
				}
			})
		})
	}
}

// The checks of a service that the servers denied are denied too, and a full sync would learn nothing.
func TestDeniedServiceCausesNoFullSync(t *testing.T) {
	running(t, noFullSync, func(b *fixture) {
		before := b.mem.fullSyncs()
		b.mem.denyAsServers("wrong")
		b.register(&catalog.ServiceDefinition{Name: "web", Token: "wrong", Check: httpCheck()})
		synctest.Wait()
		b.runner.report("service:web", catalog.Passing, "")
		time.Sleep(time.Hour)
		if got := b.mem.fullSyncs() - before; got != 0 {
			b.t.Errorf("the denials caused %d full syncs", got)
		}
	})
}
