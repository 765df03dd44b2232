package view

import (
	"context"
	"time"

	"lictor/internal/state"
)

// maxRetainedWait is how long a cached read waits for a fetch if it can return a retained result instead. It allows for a remote
// datacenter, and is below the timeout of DNS resolvers.
const maxRetainedWait = time.Second

// Retain sets whether the result and its successors are needed during an outage. Only other retained results can displace a
// retained one, and cached reads fall back to it even without a subscription. It has no effect on a result of local state.
func (r *Result) Retain(retain bool) {
	if r.remote != nil && r.remote.entry.retained.Load() != retain { // a store on each read would contend
		r.remote.entry.retained.Store(retain)
	}
}

// fetchOrRetained is the fetch of a cached read that no stream serves. If the servers do not respond in time, it returns the
// retained result, if there is one, and refreshes that in the background.
func (e *remoteEntry) fetchOrRetained(ctx context.Context, opts state.ReadOptions) outcome {
	if r, _ := e.fallback(opts.MaxStale); r == nil || !e.retained.Load() {
		return e.fetchUnlessDone(ctx, opts)
	}
	limited, cancel := context.WithTimeout(ctx, maxRetainedWait)
	defer cancel()
	out := e.fetchUnlessDone(limited, opts)
	switch {
	case out.err == nil || !isTransient(out.err):
		return out
	case limited.Err() != nil:
		e.startVerification(opts)
	}
	if r, age := e.fallback(opts.MaxStale); r != nil && !e.datacenterLeft(out.err, age) {
		return outcome{result: r, meta: state.ReadMeta{LastContact: age, Hit: true}}
	}
	return out
}

// fetchUnlessDone is fetch, but sends no request for a caller that will not wait.
func (e *remoteEntry) fetchUnlessDone(ctx context.Context, opts state.ReadOptions) outcome {
	if err := ctx.Err(); err != nil {
		return outcome{err: err}
	}
	return e.fetch(ctx, opts)
}
