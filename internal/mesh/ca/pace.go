package ca

import (
	"cmp"
	"context"
	"math"
	"sync"

	"golang.org/x/time/rate"
)

//msgp:ignore pace

// How many signatures are made a second, unless the settings say otherwise. As many may come at once.
const (
	signRate  = 50
	unlimited = -1
)

// pace bounds how much a server signs, as the settings say.
type pace struct {
	mu    sync.Mutex // guards what follows
	limit *rate.Limiter
	slots chan struct{} // one for each who signs; nil where their number is not bounded
}

// take gives the limits that the settings ask for.
func (p *pace) take(s *Settings) (*rate.Limiter, chan struct{}) {
	perSecond := rate.Limit(cmp.Or(s.SignRate, signRate))
	if s.SignRate < 0 || s.Signers > 0 {
		perSecond = rate.Inf
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.limit == nil || p.limit.Limit() != perSecond {
		p.limit = rate.NewLimiter(perSecond, int(math.Ceil(min(float64(perSecond), math.MaxInt32))))
	}
	if cap(p.slots) != s.Signers {
		p.slots = nil
		if s.Signers > 0 {
			p.slots = make(chan struct{}, s.Signers)
		}
	}
	return p.limit, p.slots
}

// admit lets who asks for a signature pass, or refuses at once if there were too many. Where only so many are made at the same
// time it blocks until it is one's turn. Leave must be called when it is done.
func (s *Signer) admit(ctx context.Context) (leave func(), err error) {
	limit, slots := s.pace.take(settings(s.Log.DB().Read().Unwatched()))
	if !limit.Allow() {
		return nil, errSignRate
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
