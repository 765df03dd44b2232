package view

import (
	"context"

	"lictor/internal/state"
)

// shouldForward reports whether a server should send a read of its own datacenter to another server. It does so
// while it is stalled, and afterwards until it has caught up with the results that it has forwarded.
func (v *Views) shouldForward(opts *Options) bool {
	if v.Source == nil || opts.Internal {
		return false
	}
	upTo := v.forwardedUpTo.Load()
	return v.Stalled() || (upTo != 0 && v.Log.DB().Applied() < upTo)
}

// forward reads from another server of this datacenter, without subscribing. If none responds, a stale read gets the last forwarded
// result, provided that it is newer than the local state. Otherwise ok is false, and the caller reads the local state.
// It is also false for a blocking query that must wait.
func (v *Views) forward(ctx context.Context, def *query, opts *Options, args any) (out outcome, ok bool) {
	h := opts.Header
	h.Datacenter = v.Datacenter // local entries have none in their keys
	e, err := v.remoteEntryFor(def, h, args)
	if err != nil {
		return outcome{err: err}, true
	}
	out = e.fetch(ctx, opts.ReadOptions)
	if out.err == nil {
		v.raiseForwarded(out.result.applied.Load())
		return out, out.result.index > opts.MinIndex
	}
	if !isTransient(out.err) {
		return out, true
	}
	r, age := e.fallback(opts.MaxStale)
	if opts.Consistency != state.Stale || r == nil || r.applied.Load() <= v.Log.DB().Applied() {
		return outcome{}, false
	}
	return outcome{result: r, meta: state.ReadMeta{LastContact: age}}, r.index > opts.MinIndex
}

// raiseForwarded raises forwardedUpTo to an index.
func (v *Views) raiseForwarded(index uint64) {
	for old := v.forwardedUpTo.Load(); old < index; old = v.forwardedUpTo.Load() {
		v.forwardedUpTo.CompareAndSwap(old, index)
	}
}

// Reusable reports whether a response that was built from the result may be served again without a Read. That requires a fresh
// result, and for local state a server that has not stalled.
func (r *Result) Reusable() bool {
	return r.Fresh() && (r.remote != nil || !r.views.Stalled())
}
