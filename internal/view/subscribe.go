package view

import (
	"context"
	"errors"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Subscribe delivers a query's result, and again whenever the data or the token's permissions change it. Changes during a
// call of deliver are coalesced, and a result may repeat. Only the header, the consistency mode and Internal of opts apply.
// A summary is not delivered again if only its index has changed.
//
// It always returns an error: ctx ended, the query failed, the token was refused, or the result can no longer be kept
// current because the leader or the servers are unreachable, or this server has stalled.
func Subscribe[A comparable, R any](ctx context.Context, v *Views, q rpc.Query[A, R], opts Options, args A, deliver func(Answer[R])) error {
	var content contentFilter
	return v.subscribe(ctx, q.Name, opts, args, func(r *Result) {
		if !content.repeats(r) {
			deliver(Answer[R]{Result: r})
		}
	})
}

func (v *Views) subscribe(ctx context.Context, name string, opts Options, args any, deliver func(*Result)) error {
	def, err := v.find(name)
	if err != nil {
		return err
	}
	if v.Tracer != nil {
		v.Tracer.Subscribe(ctx, name, opts.Token, args)
	}
	if v.Log == nil || v.isRemoteDatacenter(opts.Datacenter) {
		e, err := v.remoteEntryFor(def, opts.Header, args)
		if err != nil {
			return err
		}
		return e.subscribe(ctx, opts.ReadOptions, deliver)
	}
	permit, err := v.admit(ctx, def, &opts, args, true)
	if err != nil {
		return err
	}
	defer permit.Release()
	if v.Stalled() { // the subscriber may have a newer result from another server
		return state.ErrStalled
	}
	for {
		az, _, err := v.prepareRead(ctx, &opts.Header, opts.ReadOptions)
		if err != nil {
			return err
		}
		err = v.localEntryFor(def, az, args, false).subscribe(ctx, reader{az, opts.Token, opts.caller()}, deliver)
		if !errors.Is(err, errTokenChanged) {
			return acl.Reworded(err, az)
		}
		opts.Consistency = state.Stale // local state only moves forward from the first read
	}
}

// subscribe returns errTokenChanged when the token must be resolved again.
func (e *localEntry) subscribe(ctx context.Context, by reader, deliver func(*Result)) error {
	r, err := e.join(ctx, by)
	e.observe(r)
	if err != nil {
		return err
	}
	defer e.leave()
	return e.follow(ctx, &localWaiter{by: by, needsLeader: true}, r, func(r *Result) (done bool, err error) {
		deliver(r)
		return false, nil
	})
}

// subscribe fetches once and then delivers what the shared stream brings. It tolerates a lost stream for HoldTimeout.
func (e *remoteEntry) subscribe(ctx context.Context, opts state.ReadOptions, deliver func(*Result)) error {
	e.expectWaiter()
	if out := e.fetch(ctx, opts); out.err != nil {
		return out.err
	}
	if err := e.join(); err != nil {
		return err
	}
	defer e.leave()
	return e.follow(ctx, remoteWaiter{}, func(out outcome) (done bool) {
		deliver(out.result)
		return false
	})
}
