package scan

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/test/kit/busycaller"
)

func TestScanOutlastsTokenLease(t *testing.T) {
	for name, c := range map[string]struct {
		az        acl.Authorizer
		err, want error
	}{
		"unchanged": {az: acl.AllowAll()},
		"changed":   {az: acl.DenyAll(), want: acl.ErrOutdated},
		"deleted":   {err: acl.ErrNotFound, want: acl.ErrOutdated},
	} {
		synctest.Test(t, func(t *testing.T) {
			log, err := state.NewLocal(1)
			if err != nil {
				t.Fatal(err)
			}
			from := rpc.Origin{Queue: fairqueue.New(1)}
			time.AfterFunc(2*time.Second, busycaller.New(t, from.Queue, from.Caller()).Release)
			ctx := WithResolver(rpc.WithOrigin(t.Context(), from), func(context.Context, string) (acl.Authorizer, error) { return c.az, c.err })
			err = Run(ctx, log.DB(), acl.NewDownAuthorizer(acl.AllowAll(), nil), func(tx *state.Tx) error {
				tx.Work().Count(fairqueue.FreeCost + 1)
				return nil
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s token: got %v, want %v", name, err, c.want)
			}
		})
	}
}
