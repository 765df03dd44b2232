package view

import (
	"context"
	"errors"
	"time"

	"lictor/internal/acl"
	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

// These errors end a wait, and never leave the package.
var (
	errTokenChanged = errors.New("ACL token changed") // resolve the token again before delivering another result
	errWaitTimeout  = errors.New("blocking query timed out")
)

// A localWaiter is a blocking query or a stream that waits on a localEntry.
type localWaiter struct {
	by          reader
	timeout     <-chan time.Time // nil for a stream
	needsLeader bool             // false for a blocking query, which outlasts the loss of the leader
	meta        state.ReadMeta   // of the last leader check
	caller      state.Caller
}

// follow passes r and each successor with a higher index to deliver, until that is done or fails. Changes during a call of deliver
// are coalesced. The caller has joined the entry.
func (e *localEntry) follow(ctx context.Context, w *localWaiter, r *Result, deliver func(*Result) (done bool, err error)) error {
	tokenChanged := acl.Ended(w.by.az)
	var leaderCheckFailed <-chan struct{}
	if w.needsLeader {
		leaderCheckFailed = e.views.leaderCheckFailed()
	}
	done, err := deliver(r)
	for !done && err == nil {
		select {
		case <-r.changed:
			r, err = e.successor(ctx, w)
			if err == nil {
				done, err = deliver(r)
			}
		case <-leaderCheckFailed: // the leader may be back, or this caller may wait for one
			leaderCheckFailed = e.views.leaderCheckFailed()
			w.meta, err = e.views.checkLeader(ctx, w.caller)
		case <-tokenChanged:
			err = errTokenChanged
		case <-w.timeout:
			err = errWaitTimeout
		case <-ctx.Done():
			err = ctx.Err()
		case <-e.views.interrupted():
			err = e.views.interruptError()
		}
	}
	return err
}

// successor returns the result after a change, provided that the waiter may still have it.
func (e *localEntry) successor(ctx context.Context, w *localWaiter) (r *Result, err error) {
	if w.needsLeader {
		if w.meta, err = e.views.checkLeader(ctx, w.caller); err != nil {
			return nil, err
		}
	}
	r, err = e.latest(ctx, w.by)
	if retry.Closed(acl.Ended(w.by.az)) || !acl.Fresh(w.by.az) { // checked last, because r may be newer than an ACL change
		return nil, errTokenChanged
	}
	return r, err
}

// wait runs a blocking query: it returns the result once its index exceeds minIndex, or at the timeout. It may return errTokenChanged.
func (e *localEntry) wait(ctx context.Context, by reader, minIndex uint64, timeout <-chan time.Time) (*Result, error) {
	r, err := e.join(ctx, by)
	if err != nil {
		return nil, err
	}
	defer e.leave()
	if r.index <= minIndex {
		linger.Block(ctx)
	}
	err = e.follow(ctx, &localWaiter{by: by, timeout: timeout}, r, func(next *Result) (done bool, err error) {
		r = next
		return r.index > minIndex, nil
	})
	if errors.Is(err, errWaitTimeout) {
		return e.fresh(ctx, by)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}
