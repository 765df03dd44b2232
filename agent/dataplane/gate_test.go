package dataplane

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"lictor/agent/audit"
	"lictor/internal/acl"
	"lictor/internal/grpcserver"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

func TestWaitingIsBounded(t *testing.T) {
	limited := rpc.Errorf(rpc.Limited, "rate limit exceeded")
	for name, c := range map[string]struct {
		call    call
		waiting int64
		err     error // of the first 1000 attempts
		want    codes.Code
	}{
		"a limit has no deadline":       {call{}, 0, limited, codes.OK},
		"an outage has one":             {call{waitsForLeader: true}, 0, state.ErrNoLeader, codes.Unavailable},
		"too many without a token":      {call{}, maxWaiting, limited, codes.Unavailable},
		"a valid token has its reserve": {call{token: "pod"}, maxWaiting, limited, codes.OK},
		"the reserve is full":           {call{token: "pod"}, 2 * maxWaiting, limited, codes.Unavailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, attempts := new(Gate), 0
			g.Resolve = func(_ context.Context, token string) (acl.Authorizer, error) {
				return namedToken{acl.AllowAll(), token}, nil
			}
			g.waiting.Store(c.waiting)
			err := statusOf(g.retry(t.Context(), c.call, func() error {
				if attempts++; attempts > 1000 {
					return nil
				}
				return c.err
			}))
			if status.Code(err) != c.want || g.waiting.Load() != c.waiting {
				t.Errorf("%s: %v with %d calls waiting, want %s", name, err, g.waiting.Load(), c.want)
			}
		})
	}
}

func TestOpenStreamIsNoWaitingCall(t *testing.T) {
	withCluster(t, false, func(c *fakeCluster) {
		limit := rpc.Errorf(rpc.Limited, "rate limit exceeded")
		g := NewGate(GateConfig{
			Admit: func(bool, string, string) (err error) { c.set(func() { err = limit }); return err },
			Audit: func(context.Context, string, audit.Request) func(audit.Response) { return func(audit.Response) {} },
			Views: &view.Views{Config: view.Config{Admit: func(context.Context, view.Admission) (*quota.Permit, error) { return nil, nil }}},
		})
		ctx := metadata.NewIncomingContext(grpcserver.WithConnection(c.t.Context(), nil), metadata.Pairs("x-consul-token", "pod"))
		w := &watcher{ctx: ctx, lists: make(chan string, 10)}
		go GatedDiscovery{g, c.discovery}.WatchServers(new(pbserverdiscovery.WatchServersRequest), w)
		synctest.Wait()
		limited := g.waiting.Load()
		c.set(func() { limit = nil })
		<-w.lists
		if open := g.waiting.Load(); limited != 1 || open != 0 {
			t.Errorf("%d calls wait during the limit and %d after it, want 1 and 0", limited, open)
		}
	})
}
