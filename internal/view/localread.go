package view

import (
	"context"
	"time"

	"lictor/internal/acl"
	"lictor/internal/quota"
	"lictor/internal/state"
)

// A localRead is the state of one Read from local state. The steps before and after the wait are separate functions that are not
// inlined, to keep the stack of a blocking query within 4 KiB.
type localRead struct {
	query    *query
	permit   *quota.Permit
	deadline time.Duration // by Views.clock; set before the first wait

	az       acl.Authorizer
	meta     state.ReadMeta
	entry    *localEntry // nil unless the last attempt passed the read barrier
	previous *Result     // the cached result before a cached read
	result   *Result
}

// admit finds the query and applies token quotas.
//
//go:noinline
func (r *localRead) admit(ctx context.Context, v *Views, name string, opts *Options) (err error) {
	if r.query, err = v.find(name); err == nil && !opts.Internal {
		r.permit, err = v.admit(ctx, opts.Token, name, quota.Demand{Read: true, Blocking: opts.MinIndex > 0})
	}
	return err
}

// begin notes the cached result and the deadline.
//
//go:noinline
func (r *localRead) begin(opts *Options) {
	if opts.Cached {
		r.previous = r.entry.cachedResult()
	}
	if v := r.entry.views; opts.MinIndex > 0 && r.deadline == 0 {
		r.deadline = v.clock() + v.waitTimeout(opts.Wait)
	}
}

// finish releases the permit, counts the read and returns the error for the caller.
//
//go:noinline
func (r *localRead) finish(err error) error {
	r.permit.Release()
	if r.entry == nil {
		r.meta = state.ReadMeta{}
		return err
	}
	if err != nil {
		err = acl.Reworded(err, r.az)
	}
	r.entry.observe(r.result)
	r.entry.views.Metrics.Local.Inc()
	r.meta.Hit = r.result != nil && r.result == r.previous
	return err
}
