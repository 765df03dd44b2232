package federation

import (
	"context"
	"errors"
	"time"

	"lictor/internal/rpc"
)

// outpaceAfter is how long an agent's own request, such as a DNS lookup, waits for one server before the others are probed.
const outpaceAfter = 200 * time.Millisecond

var errOutpaced = errors.New("server does not respond")

// cancelIfOutpaced returns a context that ends with errOutpaced if a server that the request has not tried responds to a probe before
// t does. That server may be marked as leaderless, because marks outlast an election by minutes. A probe before each request would cost a
// round trip over the WAN.
func (r *remoteDC) cancelIfOutpaced(ctx context.Context, t rpc.Target, tried []rpc.Target) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(outpaceAfter, func() {
		first, ok := r.servers.FirstResponding(ctx, func(t rpc.Target) bool {
			alive := r.probe(t)
			if !alive {
				go r.disconnect(t) // it waits for this probe
			}
			return alive
		}, tried...)
		if ok && first != t {
			cancel(errOutpaced)
		}
	})
	return ctx, func() { timer.Stop(); cancel(nil) }
}
