package federation

import (
	"context"
	"time"

	"lictor/internal/rpc"
)

// outpaceAfter is how long an agent's own request, such as a DNS lookup, waits for one server before the others are probed.
const outpaceAfter = 200 * time.Millisecond

// errOutpaced has the code that makes tryServers prefer the next server.
var errOutpaced = rpc.Errorf(rpc.NoLeader, "server does not respond")

// cancelIfOutpaced returns a context that ends with errOutpaced if a healthy server responds to a probe before t does. A probe before
// each request would cost a round trip over the WAN.
func (r *remoteDC) cancelIfOutpaced(ctx context.Context, t rpc.Target) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(outpaceAfter, func() {
		first, ok := r.servers.FirstResponding(ctx, func(t rpc.Target) bool {
			alive := r.probe(t)
			if !alive {
				go r.disconnect(t) // it waits for this probe
			}
			return alive
		})
		if ok && first != t && r.servers.IsHealthy(first.ID) {
			cancel(errOutpaced)
		}
	})
	return ctx, func() { timer.Stop(); cancel(nil) }
}
