package rpc

import (
	"context"
	"sync/atomic"
)

type congestionKey struct{}

// WithCongestion lets a caller tell a silent server from a slow link, on which a response waits behind large ones. congested reports
// whether a call was still pending when the returned context ended, although parts of a large response had arrived on its connection.
func WithCongestion(ctx context.Context) (_ context.Context, congested func() bool) {
	seen := new(atomic.Bool)
	return context.WithValue(ctx, congestionKey{}, seen), seen.Load
}

func noteCongestion(ctx context.Context) {
	if seen, ok := ctx.Value(congestionKey{}).(*atomic.Bool); ok {
		seen.Store(true)
	}
}
