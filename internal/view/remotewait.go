package view

import (
	"cmp"
	"context"
	"errors"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// remoteHoldTimeout is how long a server tolerates an unreachable datacenter. It is short because detecting that took seconds
// already, but covers the restart of that datacenter's only server.
const remoteHoldTimeout = 500 * time.Millisecond

// A remoteWaiter is a blocking query, a relayed stream or a Subscribe that waits on a remoteEntry.
type remoteWaiter struct {
	timeout <-chan time.Time // nil except for a blocking query
	// poll is the read that replaces a lost stream, because the servers may reject only streams. If it is nil, the waiter fails
	// after HoldTimeout without a stream.
	poll *Options
}

// follow passes the cached result to deliver, now and after each change, until deliver is done. A result may repeat. follow fails if
// the subscription ends or a poll fails. The caller has joined the entry.
func (e *remoteEntry) follow(ctx context.Context, w remoteWaiter, deliver func(outcome) (done bool)) error {
	v := e.views
	outage := time.NewTimer(v.HoldTimeout)
	defer outage.Stop()
	var since time.Time // the loss of the stream or the last poll; zero while the stream is live
	polled := false
	for {
		s := e.snapshot.Load()
		if s.state == inactive {
			return cmp.Or[error](s.stateErr, state.ErrStopped)
		}
		if s.state == live {
			outage.Stop()
			since, polled = time.Time{}, false
		} else {
			if since.IsZero() {
				since = time.Now()
			}
			delay := v.HoldTimeout
			if w.poll != nil && !polled {
				delay = v.firstPollDelay(s.stateErr)
			}
			outage.Reset(delay - time.Since(since))
		}
		if s.result != nil && deliver(outcome{result: s.result, meta: state.ReadMeta{KnownLeader: true}}) {
			return nil
		}
		select {
		case <-s.resultChanged():
		case <-s.stateChanged:
		case <-outage.C:
			if w.poll == nil {
				return cmp.Or[error](s.stateErr, rpc.Errorf(rpc.Unreachable, "no server accepted the subscription within %s", v.HoldTimeout))
			}
			since, polled = time.Now(), true
			out := e.read(ctx, w.poll)
			if out.err != nil || deliver(out) {
				return out.err
			}
		case <-w.timeout:
			return errWaitTimeout
		case <-ctx.Done():
			return ctx.Err()
		case <-v.ctx.Done():
			return state.ErrStopped
		}
	}
}

// firstPollDelay returns how long a waiter whose stream failed with err waits before it polls.
func (v *Views) firstPollDelay(err error) time.Duration {
	switch {
	case rpc.CodeOf(err) != rpc.NoDatacenter:
		return v.HoldTimeout
	case v.Log == nil: // the relaying server has already waited
		return 0
	}
	return min(v.HoldTimeout, remoteHoldTimeout)
}

// await returns the result once its index exceeds opts.MinIndex, or at the timeout. The caller has joined the entry.
func (e *remoteEntry) await(ctx context.Context, opts *Options, timeout <-chan time.Time) outcome {
	var out outcome
	err := e.follow(ctx, remoteWaiter{timeout: timeout, poll: opts}, func(next outcome) (done bool) {
		out = next
		return out.result.index > opts.MinIndex
	})
	if errors.Is(err, errWaitTimeout) {
		return e.readAtTimeout(ctx, opts)
	}
	if err != nil {
		return outcome{err: err}
	}
	return out
}

// readAtTimeout ends a blocking query that saw no change. After a transient error it falls back to the cached result.
func (e *remoteEntry) readAtTimeout(ctx context.Context, opts *Options) outcome {
	again := *opts
	again.Repeat = true
	out := e.read(ctx, &again)
	if out.err != nil && isTransient(out.err) && ctx.Err() == nil {
		if r, age := e.fallback(0); r != nil {
			return outcome{result: r, meta: state.ReadMeta{LastContact: age}}
		}
	}
	return out
}
