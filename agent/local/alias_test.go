package local

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/health"
)

func (b *fixture) expectStatus(want string, ids ...string) {
	b.t.Helper()
	synctest.Wait()
	for _, id := range ids {
		if got := b.CheckRow(id); got.Status != want {
			b.t.Errorf("check %s is %s (%s), want %s", id, got.Status, got.Output, want)
		}
	}
}

func TestServiceAliasIncludesNodeChecks(t *testing.T) {
	running(t, scheduled, func(b *fixture) {
		ctx := b.t.Context()
		b.register(&catalog.ServiceDefinition{Name: "web"})
		b.register(&catalog.ServiceDefinition{Name: "proxy", Check: &catalog.CheckDefinition{AliasService: "web"}})
		// These two are node checks themselves, and must not keep each other critical.
		b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "a", AliasService: "web"}, ""))
		b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "b", AliasService: "web", AliasNode: "node1"}, ""))
		aliases := []string{"service:proxy", "a", "b"}
		b.expectStatus(catalog.Passing, aliases...)

		b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "disk", TTL: catalog.Duration(time.Hour)}, ""))
		for _, status := range []string{catalog.Critical, catalog.Warning, catalog.Passing} {
			b.must(b.UpdateCheck(ctx, "disk", status, ""))
			b.expectStatus(status, aliases...)
		}
		b.must(b.SetNodeMaintenance(ctx, true, "", ""))
		b.expectStatus(catalog.Critical, aliases...)
		b.must(b.SetNodeMaintenance(ctx, false, "", ""))
		b.expectStatus(catalog.Passing, aliases...)
		b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "remote", AliasNode: "unreachable"}, ""))
		b.expectStatus(catalog.Critical, aliases...)
	})
}

func TestAliasRecoversWhenCheckMovesAway(t *testing.T) {
	running(t, scheduled, func(b *fixture) {
		b.register(&catalog.ServiceDefinition{Name: "web"})
		b.register(&catalog.ServiceDefinition{Name: "db"})
		b.register(&catalog.ServiceDefinition{Name: "proxy", Check: &catalog.CheckDefinition{AliasService: "web"}})
		for _, step := range []struct{ service, want string }{{"", catalog.Critical}, {"db", catalog.Passing}} {
			d := &catalog.CheckDefinition{Name: "c", ServiceID: step.service, TTL: catalog.Duration(time.Hour)}
			b.must(b.RegisterCheck(b.t.Context(), d, ""))
			b.expectStatus(step.want, "service:proxy")
		}
	})
}

func TestAliasesInACycleFollowTheOtherChecks(t *testing.T) {
	for _, names := range [][]string{{"a"}, {"a", "b"}, {"a", "b", "c"}, {"a", "b", "c", "d"}} {
		running(t, scheduled, func(b *fixture) {
			for i, name := range names {
				own := &catalog.CheckDefinition{ID: name, TTL: catalog.Duration(time.Hour), Status: catalog.Passing}
				alias := &catalog.CheckDefinition{ID: "alias-" + name, AliasService: names[(i+1)%len(names)]}
				b.register(&catalog.ServiceDefinition{Name: name, Checks: []*catalog.CheckDefinition{own, alias}})
			}
			for _, failed := range names {
				for _, status := range []string{catalog.Critical, catalog.Passing} {
					b.must(b.UpdateCheck(b.t.Context(), failed, status, ""))
					for _, name := range names {
						if name != failed || status == catalog.Passing {
							b.expectStatus(status, "alias-"+name)
						}
					}
				}
			}
		})
	}
}

// Waking every alias for each new one would make their registration quadratic.
func TestLocalAliasWakesNoOtherAlias(t *testing.T) {
	running(t, scheduled, func(b *fixture) {
		ctx := b.t.Context()
		b.register(&catalog.ServiceDefinition{Name: "web"})
		state, err := aliasSource{b.inventory}.Aliased(ctx, health.AliasQuery{Service: "web"})
		b.must(err)
		for _, target := range []string{"web", "missing"} {
			b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "alias", AliasService: target}, ""))
			synctest.Wait()
		}
		b.must(b.DeregisterCheck(ctx, "alias"))
		select {
		case <-state.Changed:
			b.t.Error("a local alias woke the aliases of a service")
		default:
		}
	})
}

func TestAliasFollowsNodeCheckThatChangesType(t *testing.T) {
	running(t, scheduled, func(b *fixture) {
		ctx := b.t.Context()
		b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "node", AliasNode: "node1"}, ""))
		for range 2 {
			b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "c", AliasService: "missing"}, ""))
			b.expectStatus(catalog.Passing, "node")
			b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "c", TTL: catalog.Duration(time.Hour)}, ""))
			b.expectStatus(catalog.Critical, "node")
		}
		b.must(b.DeregisterCheck(ctx, "c"))
		b.expectStatus(catalog.Passing, "node")
	})
}
