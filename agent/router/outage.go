package router

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/rpc"
)

// An outage measures how long a client agent's connections to all servers have failed. That time counts toward the hold timeout:
// if each retry of a lock holder were held in full, it would still be working when a rival gets the lock.
//
// The unreachable marks cannot tell this, because they outlast a reply. A nil outage never begins.
type outage struct {
	anyFailed atomic.Bool // spares successful RPCs the mutex

	mu     sync.Mutex   // guards the fields below and writes to anyFailed
	failed []rpc.Target // the listed servers whose connections have failed since the last reply or new server
	since  time.Time    // when the last of all listed servers failed; zero otherwise
}

// record takes the result of an RPC to t. A timeout or cancellation is neither a reply nor a failed connection.
func (o *outage) record(t rpc.Target, err error, listed []rpc.Target) {
	if _, broken := errors.AsType[*rpc.ConnError](err); broken {
		o.fail(t, listed)
	} else if !IsCanceled(err) {
		o.end()
	}
}

func (o *outage) fail(t rpc.Target, listed []rpc.Target) {
	if o == nil || !slices.Contains(listed, t) {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.anyFailed.Store(true)
	if !slices.Contains(o.failed, t) {
		o.failed = append(o.failed, t)
	}
	if o.since.IsZero() && containsAll(o.failed, listed) {
		o.since = time.Now()
	}
}

// end restores the full hold timeout.
func (o *outage) end() {
	if o == nil || !o.anyFailed.Load() {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.anyFailed.Store(false)
	o.failed, o.since = nil, time.Time{}
}

// hasLasted reports whether all servers have been failing for at least d.
func (o *outage) hasLasted(d time.Duration) bool {
	if o == nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.since.IsZero() && time.Since(o.since) >= d
}

func containsAll(set, targets []rpc.Target) bool {
	return !slices.ContainsFunc(targets, func(t rpc.Target) bool { return !slices.Contains(set, t) })
}

type fullHoldKey struct{}

// WithHoldFor returns the context in which to pass a request to Router.Do. An outage does not shorten the hold timeout of the
// agent's own requests, such as those for DNS.
func WithHoldFor(ctx context.Context, h rpc.Header) context.Context {
	if !h.Agent {
		return ctx
	}
	return context.WithValue(ctx, fullHoldKey{}, true)
}

// holdSpent reports whether an outage has used up the hold timeout of a request.
func (r *Router) holdSpent(ctx context.Context) bool {
	return r.Servers.outage.hasLasted(r.hold) && ctx.Value(fullHoldKey{}) == nil
}
