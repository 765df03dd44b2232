// Package retry provides the backoff, the cancellable waits and the wake-ups of retry loops.
package retry

import (
	"context"
	"time"
)

// Sleep waits for d. It returns ctx.Err() if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	if !Wait(ctx, nil, d) {
		return ctx.Err()
	}
	return nil
}

// Wait waits for d or a signal on wake, whichever comes first. It returns false if ctx ends before both.
func Wait(ctx context.Context, wake <-chan struct{}, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-ctx.Done():
		return false
	}
	return true
}

// Wake signals a channel with a buffer of one, unless a signal is already pending. It does not block.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports whether c is closed. Nothing may send on c. A nil channel is never closed.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
