package local

import (
	"context"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

var errOldServer = rpc.Unknown("method", catalog.SetCheckStatusMethod.Name)

func (m *fakeCatalog) SetCheckStatus(_ context.Context, token string, r *catalog.SetCheckStatus) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if token == "" {
		return &acl.Denial{Resource: acl.Node, Name: r.Node, Access: acl.Write}
	}
	if m.statusErr != nil {
		return m.statusErr
	}
	if m.checks[r.CheckID] == nil {
		return rpc.Errorf(rpc.NotFound, "no such check")
	}
	row := *m.checks[r.CheckID]
	row.Status, row.Output = r.Status, r.Output
	m.checks[r.CheckID] = &row
	m.writes++
	return nil
}

func (m *fakeCatalog) refuseStatus(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.statusErr = err
}

func TestCatalogFollowsCheckWithDeletedToken(t *testing.T) {
	const alias = "service:web-sidecar-proxy:2"
	for name, tt := range map[string]struct{ status, register error }{
		"node:write":    {nil, errNoServiceWrite},
		"service:write": {&acl.Denial{Resource: acl.Node, Name: "node1", Access: acl.Write}, nil},
		"old servers":   {errOldServer, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withJob(t, func(b *fixture) {
				b.mem.refuseStatus(tt.status)
				b.refuseRegistrations(acl.ErrNotFound, tt.register)
				for _, status := range []string{catalog.Critical, catalog.Passing, catalog.Warning, catalog.Critical, catalog.Passing} {
					b.runner.report("c", status, status)
					b.runner.report(alias, status, status)
					b.wantInCatalog(status, "c", alias)
				}
				before := b.mem.count()
				time.Sleep(10 * time.Minute)
				if writes := b.mem.count() - before; writes != 0 {
					b.t.Errorf("%d writes without a change", writes)
				}
			})
		})
	}
}

func TestRefusedStatusIsRetriedWithoutWithdrawal(t *testing.T) {
	for _, refusal := range []error{
		reason.With(rpc.Errorf(rpc.Limited, "quota"), reason.Quota), rpc.Errorf(rpc.NoLeader, "no leader"),
		rpc.Errorf(rpc.Conflict, "index is stale"), rpc.Errorf(rpc.NotFound, "no such check"), acl.ErrNotFound,
	} {
		withJob(t, func(b *fixture) {
			b.mem.refuseStatus(refusal)
			b.refuseRegistrations(acl.ErrNotFound, errNoServiceWrite)
			b.runner.report("c", catalog.Critical, "")
			b.wantInCatalog(catalog.Passing, "c")
			b.mem.refuseStatus(nil)
			time.Sleep(3 * time.Second)
			b.wantInCatalog(catalog.Critical, "c")
		})
	}
}

func TestAliasWithDeletedTokenReportsNoFailedLookup(t *testing.T) {
	for _, serviceID := range []string{"web", ""} {
		withJob(t, func(b *fixture) {
			b.must(b.RegisterCheck(b.t.Context(), &catalog.CheckDefinition{Name: "db", ServiceID: serviceID, AliasNode: "other"}, "job"))
			b.runner.report("db", catalog.Passing, "")
			b.wantInCatalog(catalog.Passing, "db")
			b.mem.refuseStatus(nil)
			b.refuseRegistrations(acl.ErrNotFound, nil)
			b.runner.report("db", catalog.Critical, "ACL not found")
			time.Sleep(10 * time.Minute)
			b.wantInCatalog(catalog.Passing, "db")
		})
	}
}

func TestCatalogFollowsNodeCheckWhoseTokenIsDenied(t *testing.T) {
	for _, denial := range []error{acl.ErrNotFound, &acl.Denial{Resource: acl.Node, Name: "node1", Access: acl.Write}} {
		withJob(t, func(b *fixture) {
			b.mem.refuseStatus(nil)
			b.refuseRegistrations(denial, nil)
			for _, status := range []string{catalog.Critical, catalog.Warning, catalog.Passing} {
				b.runner.report("node", status, "")
				b.wantInCatalog(status, "node")
			}
		})
	}
}

func TestOtherTokensNeverAddANodeCheck(t *testing.T) {
	for _, response := range []error{nil, errOldServer, acl.ErrNotFound} {
		withJob(t, func(b *fixture) {
			b.mem.refuseStatus(response)
			b.refuseRegistrations(acl.ErrNotFound, nil)
			b.must(b.RegisterCheck(b.t.Context(), httpNamed("new"), "job"))
			b.runner.report("new", catalog.Critical, "")
			time.Sleep(10 * time.Minute)
			if c := b.mem.check("new"); c != nil {
				b.t.Errorf("after the response %v, the catalog has %+v", response, c)
			}
		})
	}
}

func TestOtherTokensAddOnlyAFailedCheck(t *testing.T) {
	withJob(t, func(b *fixture) {
		b.mem.refuseStatus(nil)
		b.refuseRegistrations(acl.ErrNotFound, nil)
		b.must(b.RegisterCheck(b.t.Context(), &catalog.CheckDefinition{Name: "new", ServiceID: "web", TTL: 3600e9}, "job"))
		for _, status := range []string{catalog.Passing, catalog.Critical} {
			time.Sleep(5 * time.Minute)
			if c := b.mem.check("new"); c != nil {
				b.t.Errorf("the catalog has %+v", c)
			}
			b.runner.report("new", status, "")
		}
		b.wantInCatalog(catalog.Critical, "new")
	})
}

func TestSidecarIgnoresLookupWithDeletedToken(t *testing.T) {
	const alias = "service:web-sidecar-proxy:2"
	withJob(t, func(b *fixture) {
		b.mem.refuseStatus(nil)
		b.refuseRegistrations(acl.ErrNotFound, errNoServiceWrite)
		b.runner.report("remote", catalog.Critical, "ACL not found")
		b.runner.report(alias, catalog.Critical, "ACL not found")
		time.Sleep(10 * time.Minute)
		b.wantInCatalog(catalog.Passing, "remote", alias)
	})
}

func TestRecoveryAppliesOnlyToTheAddressInTheCatalog(t *testing.T) {
	withJob(t, func(b *fixture) {
		b.mem.refuseStatus(nil)
		b.refuseRegistrations(acl.ErrNotFound, errNoServiceWrite)
		for _, step := range []struct {
			address string
			port    int
			want    string
		}{{"", 81, catalog.Critical}, {"10.0.0.9", 80, catalog.Critical}, {"", 80, catalog.Passing}} {
			b.runner.report("c", catalog.Critical, "")
			b.wantInCatalog(catalog.Critical, "c")
			b.register(&catalog.ServiceDefinition{Name: "web", Address: step.address, Port: step.port, Tags: []string{"new"}, Token: "job"})
			b.runner.report("c", catalog.Passing, "")
			b.wantInCatalog(step.want, "c")
			time.Sleep(10 * time.Minute)
			b.wantInCatalog(step.want, "c")
		}
	})
}

func TestMovedSidecarLeavesDiscoveryOnlyWhenItsServiceFails(t *testing.T) {
	const alias = "service:web-sidecar-proxy:2"
	withJob(t, func(b *fixture) {
		b.mem.refuseStatus(nil)
		b.refuseRegistrations(acl.ErrNotFound, errNoServiceWrite)
		b.register(&catalog.ServiceDefinition{ID: "web-sidecar-proxy", Name: "web-sidecar-proxy", Port: 22000, Token: "job"})
		b.runner.report(alias, catalog.Critical, "node maintenance")
		time.Sleep(time.Minute)
		b.runner.report(alias, catalog.Passing, "")
		time.Sleep(10 * time.Minute)
		b.wantInCatalog(catalog.Passing, alias)

		b.runner.report("c", catalog.Critical, "")
		b.runner.report(alias, catalog.Critical, "")
		b.wantInCatalog(catalog.Critical, "c", alias)
	})
}

func TestSidecarThatMovesDuringNodeMaintenanceStaysPassing(t *testing.T) {
	const alias = "service:web-sidecar-proxy:2"
	withJob(t, func(b *fixture) {
		b.mem.refuseStatus(nil)
		b.refuseRegistrations(acl.ErrNotFound, errNoServiceWrite)
		b.runner.report(alias, catalog.Critical, "node maintenance")
		time.Sleep(time.Minute)
		b.register(&catalog.ServiceDefinition{ID: "web-sidecar-proxy", Name: "web-sidecar-proxy", Port: 22000, Token: "job"})
		b.runner.report(alias, catalog.Passing, "")
		time.Sleep(10 * time.Minute)
		b.wantInCatalog(catalog.Passing, alias)
	})
}

func TestTokenWithoutPermissionGetsOnlyItsStatusReported(t *testing.T) {
	withJob(t, func(b *fixture) {
		b.refuseRegistrations(errNoServiceWrite, nil)
		b.runner.report("c", catalog.Critical, "")
		time.Sleep(10 * time.Minute)
		b.wantInCatalog(catalog.Passing, "c") // the agent token could register the check, but not set its status
		b.mem.refuseStatus(nil)
		for _, status := range []string{catalog.Warning, catalog.Critical, catalog.Passing} {
			b.runner.report("c", status, "")
			b.wantInCatalog(status, "c")
		}
	})
}
