package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

// A Backoff yields delays that start at Min and double up to Max. It is not safe for concurrent use.
type Backoff struct {
	Min, Max time.Duration
	// Jitter shortens each delay by a random amount of up to half, so that agents that fail together do not retry together.
	Jitter bool

	last time.Duration // before jitter; 0 before the first delay
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.Min), b.Max)
	if b.Jitter {
		return b.last - rand.N(b.last/2+1)
	}
	return b.last
}

// Reset makes the next delay Min again.
func (b *Backoff) Reset() { b.last = 0 }

// Sleep waits for the next delay. It returns ctx.Err() if ctx ends first.
func (b *Backoff) Sleep(ctx context.Context) error { return Sleep(ctx, b.Next()) }
