package forward

import (
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

const defaultMaxPending = 1024

// A target's retry budget allows freeRetries at a time, as in Envoy. Further ones need credit, which each request adds to.
// So a burst of failures after normal traffic is retried, and a lasting overload gets a fifth more requests.
const (
	freeRetries   = 3
	retryCost     = 5
	initialCredit = 20 * retryCost
	maxCredit     = 100 * retryCost
)

// Limits are the limits of one target. Zero means no limit, or the default for MaxPendingRequests.
type Limits struct {
	MaxConnections        int // HTTP/1.1 connections in use
	MaxPendingRequests    int // requests that wait for one of those
	MaxConcurrentRequests int
}

// A Limiter enforces the Limits and the retry budget of one target.
type Limiter struct {
	limits          Limits
	connections     *semaphore.Weighted // nil without a limit
	active, pending atomic.Int64
	retries, credit atomic.Int64
}

// NewLimiter returns a limiter without requests.
func NewLimiter(limits Limits) *Limiter {
	l := &Limiter{limits: limits}
	l.credit.Store(initialCredit)
	if limits.MaxConnections > 0 {
		l.connections = semaphore.NewWeighted(int64(limits.MaxConnections))
	}
	if limits.MaxPendingRequests <= 0 {
		l.limits.MaxPendingRequests = defaultMaxPending
	}
	return l
}

// Admit counts the request against a target's limits, in place of those that it has counted against so far.
func (x *Exchange) Admit(l *Limiter) (waited bool, err error) {
	if l == x.limiter {
		return false, nil
	}
	x.releaseLimiter()
	ownConnection := !x.http2
	if waited = ownConnection && l.connections != nil && !l.connections.TryAcquire(1); waited {
		if err := l.waitForConnection(x); err != nil {
			return true, err
		}
	}
	x.limiter = l
	active := l.active.Add(1)
	if limit := l.limits.MaxConcurrentRequests; limit > 0 && active > int64(limit) {
		x.releaseLimiter()
		return waited, &failure{overflow, fmt.Errorf("max_concurrent_requests (%d) reached", limit)}
	}
	if l.credit.Load() < maxCredit {
		l.credit.Add(1)
	}
	return waited, nil
}

func (l *Limiter) waitForConnection(x *Exchange) error {
	pending := l.pending.Add(1)
	defer l.pending.Add(-1)
	if pending > int64(l.limits.MaxPendingRequests) {
		return &failure{overflow, fmt.Errorf("max_connections (%d) and max_pending_requests (%d) reached", l.limits.MaxConnections, l.limits.MaxPendingRequests)}
	}
	if l.connections.Acquire(x.ctx, 1) != nil {
		return x.Err()
	}
	return nil
}

func (x *Exchange) releaseLimiter() {
	l := x.limiter
	if l == nil {
		return
	}
	x.limiter = nil
	l.active.Add(-1)
	if !x.http2 && l.connections != nil {
		l.connections.Release(1)
	}
}

// startRetry reports whether the budget allows a retry. If so, the caller calls endRetry once that has an outcome.
func (l *Limiter) startRetry() bool {
	if l.retries.Add(1) <= freeRetries || l.credit.Add(-retryCost) >= 0 {
		return true
	}
	l.credit.Add(retryCost)
	l.endRetry()
	return false
}

func (l *Limiter) endRetry() { l.retries.Add(-1) }
