package forward

import (
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
)

const defaultMaxPending = 1024

// Limits are the limits of one upstream. Zero means no limit, or the default for MaxPendingRequests.
type Limits struct {
	MaxConnections        int // HTTP/1.1 connections in use
	MaxPendingRequests    int // requests that wait for one of those
	MaxConcurrentRequests int
}

// A Limiter enforces Limits.
type Limiter struct {
	limits          Limits
	connections     *semaphore.Weighted // nil without a limit
	active, pending atomic.Int64
}

// NewLimiter returns nil if there is nothing to limit.
func NewLimiter(limits Limits) *Limiter {
	if limits.MaxConnections <= 0 && limits.MaxConcurrentRequests <= 0 {
		return nil
	}
	l := &Limiter{limits: limits}
	if limits.MaxConnections > 0 {
		l.connections = semaphore.NewWeighted(int64(limits.MaxConnections))
	}
	if limits.MaxPendingRequests <= 0 {
		l.limits.MaxPendingRequests = defaultMaxPending
	}
	return l
}

// acquire admits a request. ownConnection says that the request does not share its connection with others.
func (l *Limiter) acquire(x *Exchange, ownConnection bool) error {
	if ownConnection && l.connections != nil && !l.connections.TryAcquire(1) {
		if err := l.waitForConnection(x); err != nil {
			return err
		}
	}
	active := l.active.Add(1)
	if limit := l.limits.MaxConcurrentRequests; limit > 0 && active > int64(limit) {
		l.release(ownConnection)
		return &failure{overflow, fmt.Errorf("max_concurrent_requests (%d) reached", limit)}
	}
	return nil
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

func (l *Limiter) release(ownConnection bool) {
	l.active.Add(-1)
	if ownConnection && l.connections != nil {
		l.connections.Release(1)
	}
}
