package view

import (
	"context"

	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

// A servingPeriod lasts while local state follows the log. Its context ends when the server stalls or the views stop.
type servingPeriod struct {
	ctx context.Context
	end context.CancelFunc
}

func (v *Views) beginServing() {
	ctx, end := context.WithCancel(v.ctx)
	v.serving.Store(&servingPeriod{ctx, end})
}

// SetStalled says whether the server has stopped applying the log. Meanwhile, blocking queries and streams of local state fail with
// state.ErrStalled instead of waiting for a change that they would not see, and other reads are forwarded.
// Calls must not be concurrent.
func (v *Views) SetStalled(stalled bool) {
	if stalled {
		v.serving.Load().end()
	} else if v.Stalled() {
		v.beginServing()
	}
}

// Stalled reports what was last passed to SetStalled. It is false after Stop.
func (v *Views) Stalled() bool { return retry.Closed(v.interrupted()) && v.ctx.Err() == nil }

// interrupted returns a channel that is closed when waiting for local state must end with interruptError.
func (v *Views) interrupted() <-chan struct{} { return v.serving.Load().ctx.Done() }

func (v *Views) interruptError() error {
	if v.ctx.Err() != nil {
		return state.ErrStopped
	}
	return state.ErrStalled
}
