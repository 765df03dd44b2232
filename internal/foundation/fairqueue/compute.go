package fairqueue

import "context"

// Compute is Do for encoding or decoding a message of a known size. A large one starts with a seat. It needs no start permit, because
// finishing it frees memory, so fn runs at most once. For a small message the Work is nil.
func (q *Queue) Compute(ctx context.Context, caller Caller, size int, fn func(*Work) error) error {
	if size <= FreeCost || caller.Lane == Exempt {
		return fn(nil)
	}
	w := &Work{queue: q, ctx: ctx, caller: caller, started: true}
	defer w.leaveSeat()
	w.takeSeat()
	if unwound, err := w.attempt(fn); !unwound {
		return err
	}
	return ctx.Err()
}

// Encode waits for memory, and then is Compute. fn returns the bytes that the reply holds. Unless Encode fails, the caller must release
// the grant once the reply is sent.
func (q *Queue) Encode(ctx context.Context, caller Caller, size int, fn func(*Work) (held int, err error)) (*Grant, error) {
	grant, err := q.Memory.Send(ctx, caller, size, nil)
	if err != nil {
		return nil, err
	}
	failed := grant // also if fn panics
	defer func() { failed.Release() }()
	err = q.Compute(ctx, caller, size, func(w *Work) error {
		held, err := fn(w)
		grant.Settle(held)
		return err
	})
	if err != nil {
		return nil, err
	}
	failed = nil
	return grant, nil
}

// Unseated runs fn, which may block, without the seat. Only work within Compute may call it, and must hold no Mutex.
func (w *Work) Unseated(fn func() error) error {
	if w != nil {
		w.leaveSeat()
		defer w.takeSeat()
	}
	return fn()
}
