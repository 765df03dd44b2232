package local

import (
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/reason"
	"lictor/internal/rpc"
)

var errNoServiceWrite = &acl.Denial{Resource: acl.Service, Name: "web", Access: acl.Write}

// withJob registers passing checks with the token "job": c and remote on the service web, those of its sidecar, and node.
// The servers lack SetCheckStatus.
func withJob(t *testing.T, test func(*fixture)) {
	running(t, func(c *Config) { c.Tokens = func() Tokens { return Tokens{Agent: "agent"} } }, func(b *fixture) {
		ctx := b.t.Context()
		b.mem.refuseStatus(errOldServer)
		b.must(b.RegisterService(ctx, meshService("web", &catalog.CheckDefinition{ID: "c", TTL: 3600e9}), "job", false))
		b.must(b.RegisterCheck(ctx, &catalog.CheckDefinition{Name: "remote", ServiceID: "web", AliasNode: "other"}, "job"))
		b.must(b.RegisterCheck(ctx, httpNamed("node"), "job"))
		for id := range b.Checks() {
			b.runner.report(id, catalog.Passing, "")
		}
		synctest.Wait()
		test(b)
	})
}

// refuseRegistrations sets the errors for the tokens "job" and "agent". Deregistrations succeed.
func (b *fixture) refuseRegistrations(job, agent error) {
	b.mem.failWith(func(token string, r *catalog.Register, _ *catalog.Deregister) error {
		if r == nil {
			return nil
		}
		return map[string]error{"job": job, "agent": agent}[token]
	})
}

func TestFailedInstanceWithDeletedTokenIsWithdrawn(t *testing.T) {
	withJob(t, func(b *fixture) {
		b.refuseRegistrations(acl.ErrNotFound, errNoServiceWrite)
		before := b.mem.count()
		b.runner.report("c", catalog.Critical, "down")
		b.runner.report("service:web-sidecar-proxy:2", catalog.Critical, "down")
		for _, wait := range []time.Duration{time.Second, 10 * time.Minute} {
			time.Sleep(wait)
			if remote, writes := b.mem.copyServices(), b.mem.count()-before; len(remote) != 0 || writes != 2 || len(b.Services()) != 2 {
				b.t.Errorf("after %d writes the catalog has %v and the agent %v", writes, remote, b.Services())
			}
		}
		b.register(&catalog.ServiceDefinition{Name: "web", Token: "new"})
		b.wantInCatalog(catalog.Critical, "c") // although it still has the deleted token
		b.mem.failWith(nil)
		time.Sleep(3 * time.Minute)
		b.wantInCatalog(catalog.Passing, "service:web-sidecar-proxy:1")
	})
}

func TestInstanceIsNotWithdrawn(t *testing.T) {
	report := func(id, status string) func(*fixture) {
		return func(b *fixture) { b.runner.report(id, status, "output") }
	}
	fail := report("c", catalog.Critical)
	overQuota, outage := reason.With(rpc.Errorf(rpc.Limited, "quota"), reason.Quota), rpc.Errorf(rpc.NoLeader, "no leader")
	for name, tt := range map[string]struct {
		job, agent error
		event      func(*fixture)
	}{
		"healthy":      {acl.ErrNotFound, errNoServiceWrite, report("c", catalog.Passing)},
		"warning":      {acl.ErrNotFound, errNoServiceWrite, report("c", catalog.Warning)},
		"node check":   {acl.ErrNotFound, errNoServiceWrite, report("node", catalog.Critical)},
		"remote alias": {acl.ErrNotFound, errNoServiceWrite, report("remote", catalog.Critical)},
		"local alias":  {acl.ErrNotFound, errNoServiceWrite, report("service:web-sidecar-proxy:2", catalog.Critical)},
		"quota":        {overQuota, errNoServiceWrite, fail},
		"outage":       {outage, errNoServiceWrite, fail},
		"down policy":  {errNoServiceWrite, errNoServiceWrite, fail},
		"agent quota":  {acl.ErrNotFound, overQuota, fail},
		"later outage": {acl.ErrNotFound, outage, fail},
		"initial status": {acl.ErrNotFound, errNoServiceWrite, func(b *fixture) {
			b.must(b.RegisterCheck(b.t.Context(), &catalog.CheckDefinition{Name: "new", ServiceID: "web", TTL: 3600e9}, "job"))
		}},
		"already critical": {nil, nil, func(b *fixture) {
			b.must(b.UpdateCheck(b.t.Context(), "c", catalog.Critical, ""))
			b.refuseRegistrations(acl.ErrNotFound, errNoServiceWrite)
			fail(b)
			synctest.Wait()
			report("c", catalog.Passing)(b)
			synctest.Wait()
			fail(b)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withJob(t, func(b *fixture) {
				b.refuseRegistrations(tt.job, tt.agent)
				tt.event(b)
				time.Sleep(10 * time.Minute)
				if remote := b.mem.copyServices(); len(remote) != 2 {
					b.t.Errorf("the catalog has only %v", remote)
				}
			})
		})
	}
}
