package view

import (
	"context"
	"errors"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// newRequest returns the request of a caller that holds from.result, which may be nil. It sets from.offered.
func (e *remoteEntry) newRequest(opts state.ReadOptions, from *basis) *Request {
	req := e.request
	req.ReadOptions, req.Header.Source = opts, *e.source.Load()
	req.Subscribed = e.snapshot.Load().state != inactive || e.watchedUntil() > e.views.clock()
	if cached := from.result; cached != nil {
		req.CachedVersion, req.CachedRows = cached.version, cached.list != nil
	}
	e.offerDigests(&req, from)
	return &req
}

// caller returns on whose behalf the entry receives results.
func (e *remoteEntry) caller() fairqueue.Caller {
	h := e.request.Header
	h.Source = *e.source.Load()
	return h.Origin().Caller()
}

// fetch reads from a server, for a request that has not been charged yet.
func (e *remoteEntry) fetch(ctx context.Context, opts state.ReadOptions) outcome {
	return e.fetcher.fetch(ctx, opts, false)
}

// fetchOnce makes one request, which Views.Stop cancels, and applies the response or rejection to the cache. It releases the
// attempt's grant. Without one, it may set a.deferred instead.
func (e *remoteEntry) fetchOnce(ctx context.Context, a *attempt) outcome {
	defer a.release()
	opts := a.ReadOptions
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(e.views.ctx, cancel)()
	from := e.basis(opts.Consistency != state.Stale)
	var resp *Response
	var rows *rowList
	req := e.newRequest(opts, &from)
	req.MaxSize, req.Header.Repeat = a.maxSize, a.repeat
	err := withResync(req, from.result, func(req *Request) (err error) {
		if resp, err = e.views.Source.Fetch(ctx, req); err == nil && e.fetcher.admit(resp, a) {
			rows, err = e.receiveRows(resp, listOf(from.result), from)
		}
		return err
	})
	if a.deferred > 0 {
		return outcome{}
	}
	if err != nil {
		e.views.Metrics.Failed.Inc()
		if e.views.ctx.Err() != nil {
			return outcome{err: state.ErrStopped}
		}
		if !isTransient(err) {
			e.rejected.Store(true)
		}
		rejected := from.strict && !isTransient(err)
		tokenGone := errors.Is(err, acl.ErrNotFound) // a lagging server never reports a token as unknown
		if rejected || tokenGone {
			e.denyFetch(from, err)
		}
		return outcome{err: err}
	}
	e.views.Metrics.Fetched.Inc()
	e.moveStreamTo(resp.Version.Server)
	r, err := e.accept(resp, rows, from)
	if errors.Is(err, errBehind) {
		a.release()
		return e.fetchBehind(ctx, opts, resp.KnownLeader)
	}
	return outcome{result: r, meta: resp.meta(), err: err}
}

// fetchBehind completes a stale read whose response was discarded. knownLeader is from that response.
func (e *remoteEntry) fetchBehind(ctx context.Context, opts state.ReadOptions, knownLeader bool) outcome {
	switch s := e.snapshot.Load(); {
	case s.denial != nil && !knownLeader:
		return outcome{err: s.denial.err}
	case s.result != nil && knownLeader:
		e.verify(ctx, state.ReadOptions{})
	}
	if r, age := e.fallback(opts.MaxStale); r != nil {
		return outcome{result: r, meta: state.ReadMeta{LastContact: age, KnownLeader: knownLeader}}
	}
	out := e.fetcher.fetch(ctx, state.ReadOptions{}, true)
	out.meta.Refreshed = true
	return out
}

// A verification is a fetch that runs in the background.
type verification struct {
	done     chan struct{}
	deadline time.Time // after which no reader waits for it
}

// verify starts a fetch, unless one is in flight, and waits until it ends or has run for maxStaleWait.
func (e *remoteEntry) verify(ctx context.Context, opts state.ReadOptions) {
	v := e.startVerification(opts)
	select {
	case <-v.done:
	case <-time.After(time.Until(v.deadline)):
	case <-ctx.Done():
	}
}

// startVerification returns the verification in flight, or starts one. It continues until it ends or the views stop.
func (e *remoteEntry) startVerification(opts state.ReadOptions) *verification {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.verification != nil {
		return e.verification
	}
	v := &verification{done: make(chan struct{}), deadline: time.Now().Add(maxStaleWait)}
	e.verification = v
	_ = e.views.spawn(func() { // fails only after Views.Stop
		defer close(v.done)
		e.fetch(e.views.ctx, opts) // it updates the cache
		e.mu.Lock()
		defer e.mu.Unlock()
		e.verification = nil
	})
	return v
}

// isTransient reports whether an error concerns the connection or the servers' availability, as opposed to the request.
func isTransient(err error) bool {
	var coded interface{ ErrorCode() string }
	if !errors.As(err, &coded) {
		return true
	}
	code := rpc.Code(coded.ErrorCode())
	return code == rpc.NoLeader || code == rpc.NoDatacenter || code == rpc.Unreachable || code == rpc.Limited || code == rpc.CodeOf(state.ErrStopped)
}
