package view

import (
	"context"

	"lictor/internal/quota"
	"lictor/internal/rpc"
)

// admit applies token quotas to a read of local state. It runs once per request, before the read barrier and before the request
// joins a shared result, so a refusal is cheap and reaches no other caller.
func (v *Views) admit(ctx context.Context, token, query string, d quota.Demand) (*quota.Permit, error) {
	if v.Limiter == nil || !v.Limiter.Active() || v.Unlimited[query] {
		return nil, nil
	}
	az, err := v.Resolve(ctx, token)
	if rpc.CodeOf(err) == rpc.NoLeader { // prepareRead waits for a leader
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return v.Limiter.Admit(az.Accessor(), d)
}

// streamRefused handles a stream that a token quota refused, and reports whether to open another. The token's idle subscriptions
// may be what fills its quota, so a waiter gets a second attempt after they are closed. Otherwise the waiters get the error, and the
// cached result stays. The caller holds e.mu.
func (e *remoteEntry) streamRefused(err error) (retry bool) {
	if e.waiters > 0 && !quota.IsTokenRefusal(e.snapshot.Load().stateErr) {
		retry = e.closeIdleStreamsOfToken()
	}
	if !retry {
		e.unsubscribe(err)
	}
	return retry
}

// closeIdleStreamsOfToken ends the subscriptions without waiters that have e's token and datacenter, and reports whether there
// were any. The caller holds e.mu.
func (e *remoteEntry) closeIdleStreamsOfToken() (closed bool) {
	if e.views.idleStreams.Load() == 0 {
		return false
	}
	for _, value := range e.views.entries.Range {
		other, ok := value.(*remoteEntry)
		if ok && other.key.reader == e.key.reader && other.key.datacenter == e.key.datacenter && other.mu.TryLock() {
			if other.sub.countedIdle {
				other.unsubscribe(nil)
				closed = true
			}
			other.mu.Unlock()
		}
	}
	return closed
}
