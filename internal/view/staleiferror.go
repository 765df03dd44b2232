package view

import (
	"cmp"
	"context"
	"errors"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

const (
	// outageWait is how long a read that has a fallback waits for servers that are silent or have no leader.
	outageWait = 2 * time.Second
	// outagePoll is the pause before each further check for such an outage, and before the first probe.
	outagePoll = 500 * time.Millisecond
)

// errOutage is the cause with which cancelInOutage ends a context.
var errOutage = errors.New("the servers are silent or have no leader")

// maxAge returns how old a result may be that stands in for a failed read. It is 0 if none may.
func (o *Options) maxAge() time.Duration {
	return max(0, min(o.StaleIfError, cmp.Or(max(o.MaxStale, 0), o.StaleIfError)))
}

// mayFallBack reports whether a stale result may stand in for a read that ended with err.
func mayFallBack(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() == nil && isTransient(err)
}

// cancelInOutage returns a context that ends with errOutage once outage reports true. Another goroutine calls outage after delay
// and then repeatedly, until the context ends. stop ends it, and reports whether an outage did so first.
func cancelInOutage(parent context.Context, delay time.Duration, outage func(context.Context) bool) (_ context.Context, stop func() bool) {
	ctx, cancel := context.WithCancelCause(parent)
	timer := time.AfterFunc(delay, func() {
		for !outage(ctx) {
			if retry.Sleep(ctx, outagePoll) != nil {
				return
			}
		}
		cancel(errOutage)
	})
	return ctx, func() bool {
		timer.Stop()
		cancel(nil)
		return errors.Is(context.Cause(ctx), errOutage)
	}
}

// fetchOrStale fetches, and falls back to the cached result as Options.StaleIfError allows.
func (e *remoteEntry) fetchOrStale(ctx context.Context, opts *Options) outcome {
	maxAge := opts.maxAge()
	if maxAge == 0 {
		return e.fetcher.fetch(ctx, opts.ReadOptions, opts.Repeat)
	}
	out := e.fetchUntilOutage(ctx, opts)
	if mayFallBack(ctx, out.err) && !e.rejected.Load() {
		if r, age := e.fallback(maxAge); r != nil && !e.datacenterLeft(out.err, age) {
			return outcome{result: r, meta: state.ReadMeta{LastContact: age, Hit: true}}
		}
	}
	return out
}

// fetchUntilOutage fetches, but fails early if there is a fallback and the servers do not pass a probe. The entry's one refresh then
// takes over, so that requests do not pile up. A blocking query waits for the whole fetch.
func (e *remoteEntry) fetchUntilOutage(ctx context.Context, opts *Options) outcome {
	mode, maxAge := opts.ReadOptions, opts.maxAge()
	if opts.MinIndex > 0 {
		return e.fetcher.fetch(ctx, mode, opts.Repeat)
	}
	hasFallback := func() bool {
		r, _ := e.fallback(maxAge)
		return r != nil && !e.rejected.Load()
	}
	ctx, stop := cancelInOutage(ctx, outagePoll, func(ctx context.Context) bool { return hasFallback() && !e.probe(ctx, mode) && hasFallback() })
	out := e.fetcher.fetch(ctx, mode, opts.Repeat)
	if stop() && out.err != nil && isTransient(out.err) {
		e.startRefresh(mode)
		return outcome{err: state.ErrNoLeader}
	}
	return out
}

// probe reports whether a server responds in time to a request that needs a read barrier but no evaluation, or is still sending a
// large response. It always takes that time, which limits the rate of probes.
func (e *remoteEntry) probe(ctx context.Context, mode state.ReadOptions) bool {
	ctx, cancel := context.WithTimeout(ctx, outageWait-outagePoll)
	defer cancel()
	ctx, congested := rpc.WithCongestion(ctx)
	req := e.newRequest(mode, &basis{})
	req.BarrierOnly, req.Header.Repeat, req.MaxSize = true, true, fairqueue.FreeBytes
	_, err := e.views.Source.Fetch(ctx, req)
	responded := err == nil || congested() || (ctx.Err() == nil && !isTransient(err))
	<-ctx.Done()
	return responded
}

// prepareReadOrStale is prepareRead, but falls back to a stale read as Options.LastKnown and Options.StaleIfError allow.
func (v *Views) prepareReadOrStale(ctx context.Context, opts *Options) (acl.Authorizer, state.ReadMeta, error) {
	if v.mayServeLastKnown(opts) {
		az, meta, err := v.prepareRead(ctx, &opts.Header, state.ReadOptions{Caller: state.FailFast})
		if !mayFallBack(ctx, err) {
			return az, meta, err
		}
		if az, meta, ok := v.prepareStale(ctx, opts, forever); ok {
			return az, meta, nil
		}
	}
	az, meta, err := v.prepareReadUntilOutage(ctx, opts)
	if err == nil && opts.LastKnown && meta.KnownLeader && v.DownPolicy != "" {
		v.knownTokens.add(opts.Token)
	}
	if maxAge := opts.maxAge(); maxAge > 0 && mayFallBack(ctx, err) {
		if az, meta, ok := v.prepareStale(ctx, opts, maxAge); ok {
			return az, meta, nil
		}
	}
	return az, meta, err
}

// prepareReadUntilOutage is prepareRead, but fails early if there is a fallback and the leader is silent or unknown. A blocking query
// waits for the election.
func (v *Views) prepareReadUntilOutage(ctx context.Context, opts *Options) (acl.Authorizer, state.ReadMeta, error) {
	if opts.maxAge() == 0 || opts.MinIndex > 0 {
		return v.prepareRead(ctx, &opts.Header, opts.ReadOptions)
	}
	own := *opts // the check may outlast the read
	ctx, stop := cancelInOutage(ctx, outageWait, func(ctx context.Context) bool {
		meta, err := v.Log.ReadBarrier(ctx, state.ReadOptions{Consistency: state.Stale, MaxStale: forever, Caller: state.FailFast})
		if err == nil && meta.KnownLeader {
			return false
		}
		_, _, ok := v.prepareStale(ctx, &own, own.maxAge())
		return ok
	})
	az, meta, err := v.prepareRead(ctx, &opts.Header, opts.ReadOptions)
	if stop() && err != nil && isTransient(err) {
		err = state.ErrNoLeader
	}
	return az, meta, err
}

// prepareStale prepares a read of local state that is at most maxAge old, and reports it as a hit. It refuses on a server that has
// not caught up since its start, and on one that forwards reads, which may have returned results that are newer than its state.
func (v *Views) prepareStale(ctx context.Context, opts *Options, maxAge time.Duration) (_ acl.Authorizer, _ state.ReadMeta, ok bool) {
	if v.shouldForward(opts) {
		return nil, state.ReadMeta{}, false
	}
	// With MaxStale, the barrier would need a leader or wait for one again.
	az, meta, err := v.prepareRead(ctx, &opts.Header, state.ReadOptions{Consistency: state.Stale, Caller: state.FailFast})
	meta.Hit = true
	return az, meta, err == nil && meta.LastContact <= maxAge
}
