package view

import (
	"cmp"
	"context"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// maxAgeAfter returns how old a result may be that stands in for a read that ended with err. It is 0 if none may.
func (o *Options) maxAgeAfter(ctx context.Context, err error) time.Duration {
	if err == nil || o.StaleIfError <= 0 || ctx.Err() != nil || !isTransient(err) {
		return 0
	}
	return min(o.StaleIfError, cmp.Or(max(o.MaxStale, 0), o.StaleIfError))
}

// fetchOrStale fetches, and falls back to the cached result as Options.StaleIfError allows.
func (e *remoteEntry) fetchOrStale(ctx context.Context, opts *Options) outcome {
	out := e.fetcher.fetch(ctx, opts.ReadOptions, opts.Repeat)
	if maxAge := opts.maxAgeAfter(ctx, out.err); maxAge > 0 && !e.rejected.Load() {
		if r, age := e.fallback(maxAge); r != nil && !e.datacenterLeft(out.err, age) {
			return outcome{result: r, meta: state.ReadMeta{LastContact: age, Hit: true}}
		}
	}
	return out
}

// prepareReadOrStale is prepareRead, but falls back to a stale read as Options.StaleIfError allows, and reports that as a hit.
// A server that forwards reads does not, because it may have returned results that are newer than its state.
func (v *Views) prepareReadOrStale(ctx context.Context, opts *Options) (acl.Authorizer, state.ReadMeta, error) {
	az, meta, err := v.prepareRead(ctx, &opts.Header, opts.ReadOptions)
	if maxAge := opts.maxAgeAfter(ctx, err); maxAge > 0 && !v.shouldForward(opts) {
		// With MaxStale, the barrier would need a leader or wait for one again.
		az, meta, err := v.prepareRead(ctx, &opts.Header, state.ReadOptions{Consistency: state.Stale, Caller: state.FailFast})
		if err == nil && meta.LastContact <= maxAge {
			meta.Hit = true
			return az, meta, nil
		}
	}
	return az, meta, err
}
