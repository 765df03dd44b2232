package view

import (
	"context"
	"time"

	"lictor/internal/state"
)

const (
	// maxRetainedWait is how long a cached read waits for a fetch if it can return a retained result instead. It allows for a remote
	// datacenter, and is below the timeout of DNS resolvers.
	maxRetainedWait = time.Second
	// maxReconnectWait is the same for a result that a stream kept current until it failed.
	maxReconnectWait = 500 * time.Millisecond
	// refreshInterval is the least time between the fetches that stand in for a failed stream.
	refreshInterval = time.Second
)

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
	out, ended := e.awaitRefresh(ctx, opts, e.retainedWait())
	if ended && (out.err == nil || !isTransient(out.err)) {
		return out
	}
	return e.cachedOrFetch(ctx, opts, out.err)
}

// readReconnecting is a cached read after the stream has failed with streamErr. Only one server may have failed, so it first tries a
// fetch if the result may be minutes old, and for DNS.
func (e *remoteEntry) readReconnecting(ctx context.Context, opts state.ReadOptions, streamErr error) outcome {
	stale := state.ReadOptions{Consistency: state.Stale}
	switch due, predatesSubscription := e.refreshDue(); {
	case due && predatesSubscription:
		e.awaitRefresh(ctx, stale, e.retainedWait())
	case due && e.prefersFetch():
		e.awaitRefresh(ctx, stale, maxReconnectWait)
	}
	return e.cachedOrFetch(ctx, opts, streamErr)
}

// prefersFetch reports whether the entry serves the agent's own reads, such as DNS lookups, and a server may respond.
func (e *remoteEntry) prefersFetch() bool {
	return e.key.marks.agent && (e.views.Unreachable == nil || !e.views.Unreachable())
}

// retainedWait returns how long a fetch may delay a result that may be minutes old.
func (e *remoteEntry) retainedWait() time.Duration {
	if e.prefersFetch() {
		return maxRetainedWait
	}
	return maxStaleWait
}

// cachedOrFetch returns the cached result if it may still be served after err, which may be nil.
func (e *remoteEntry) cachedOrFetch(ctx context.Context, opts state.ReadOptions, err error) outcome {
	if r, age := e.fallback(opts.MaxStale); r != nil && !e.datacenterLeft(err, age) {
		return outcome{result: r, meta: state.ReadMeta{LastContact: age, Hit: true}}
	}
	return e.fetchUnlessDone(ctx, opts)
}

// A refresh is a fetch that cached reads share. It continues without them until it ends or the views stop.
type refresh struct {
	started time.Time
	done    chan struct{} // closed after out is set
	out     outcome
}

// awaitRefresh starts a refresh, unless one is in flight, and waits until it ends, it has run for limit, or a stream is live.
func (e *remoteEntry) awaitRefresh(ctx context.Context, opts state.ReadOptions, limit time.Duration) (out outcome, ended bool) {
	r := e.startRefresh(opts)
	ctx, cancel := context.WithDeadline(ctx, r.started.Add(limit))
	defer cancel()
	for s := e.snapshot.Load(); s.state != live && ctx.Err() == nil; s = e.snapshot.Load() {
		select {
		case <-r.done:
			return r.out, true
		case <-s.stateChanged:
		case <-ctx.Done():
		}
	}
	return outcome{}, false
}

func (e *remoteEntry) startRefresh(opts state.ReadOptions) *refresh {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.freshness.refresh == nil {
		r := &refresh{started: time.Now(), done: make(chan struct{})}
		e.freshness.refresh = r
		_ = e.views.spawn(func() { // fails only after Views.Stop
			defer close(r.done)
			r.out = e.fetch(e.views.ctx, opts)
			e.mu.Lock()
			defer e.mu.Unlock()
			e.freshness.refresh, e.freshness.nextRefresh = nil, e.views.clock()+refreshInterval
		})
	}
	return e.freshness.refresh
}

// fetchUnlessDone is fetch, but sends no request for a caller that will not wait.
func (e *remoteEntry) fetchUnlessDone(ctx context.Context, opts state.ReadOptions) outcome {
	if err := ctx.Err(); err != nil {
		return outcome{err: err}
	}
	return e.fetch(ctx, opts)
}
