package ca

import (
	"cmp"
	"context"
	"math"
	"sync"

	"golang.org/x/time/rate"

	"lictor/internal/foundation/ratelimit"
	"lictor/internal/rpc"
)

// Values of Settings.SignRate, in signatures per second. The burst equals the rate.
const (
	defaultSignRate = 50
	unlimited       = -1
)

// A signLimiter enforces CSRMaxPerSecond and CSRMaxConcurrent on one server.
type signLimiter struct {
	mu    sync.Mutex // guards the fields below
	limit *rate.Limiter
	slots chan struct{} // concurrency semaphore; nil if unlimited
}

// update applies the settings and returns the current limiters. A concurrency limit replaces the rate limit.
func (l *signLimiter) update(s *Settings) (*rate.Limiter, chan struct{}) {
	perSecond := rate.Limit(cmp.Or(s.SignRate, defaultSignRate))
	if s.SignRate < 0 || s.Signers > 0 {
		perSecond = rate.Inf
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.limit == nil || l.limit.Limit() != perSecond {
		l.limit = rate.NewLimiter(perSecond, int(math.Ceil(min(float64(perSecond), math.MaxInt32))))
	}
	if cap(l.slots) != s.Signers {
		l.slots = nil
		if s.Signers > 0 {
			l.slots = make(chan struct{}, s.Signers)
		}
	}
	return l.limit, l.slots
}

// admit fails at once if the signing rate is exceeded, and blocks while the concurrency limit is reached. The caller must call
// release after signing.
func (s *Signer) admit(ctx context.Context) (release func(), err error) {
	limit, slots := s.limiter.update(settings(s.Log.DB().ReadUnwatched()))
	if !limit.Allow() {
		return nil, rpc.WithRetryAfter(errSignRate, ratelimit.Delay(limit))
	}
	if slots == nil {
		return func() {}, nil
	}
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
