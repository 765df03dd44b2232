package raftstore

import (
	"context"
	"sync/atomic"
)

// A period is a condition that can end and begin again. Callers wait for its end through a context. Its owner calls begin before
// any other use, and does not call begin or set concurrently.
type period struct {
	current atomic.Pointer[context.Context]
	end     context.CancelFunc
}

func (p *period) begin() {
	ctx, end := context.WithCancel(context.Background())
	p.end = end
	p.current.Store(&ctx)
}

// set ends the current period, or begins another if it has ended.
func (p *period) set(holds bool) {
	if !holds {
		p.end()
	} else if p.ended() {
		p.begin()
	}
}

// context returns a context that ends with the current period.
func (p *period) context() context.Context { return *p.current.Load() }

func (p *period) ended() bool { return p.context().Err() != nil }
