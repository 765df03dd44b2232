package dataplane

import (
	"context"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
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
