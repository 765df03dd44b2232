package kvlock

import (
	"context"
	"time"

	"lictor/internal/foundation/retry"
)

// A Check reads a lock, and reports whether the session still holds it. With an index it is a blocking query. next is the index for
// the following query, or 0 if there is none to block on.
type Check func(ctx context.Context, index uint64) (held bool, next uint64, err error)

// Monitor blocks while the lock is held. It returns ErrLost, the error of check, or the error of ctx. It pauses before a query that
// will not block.
func Monitor(ctx context.Context, pause time.Duration, check Check) error {
	var index uint64
	for ctx.Err() == nil {
		held, next, err := check(ctx, index)
		switch {
		case err != nil:
			return err
		case !held:
			return ErrLost
		case next == 0:
			_ = retry.Sleep(ctx, pause)
		}
		index = next
	}
	return ctx.Err()
}
