package rpc

import (
	"errors"
	"time"
)

// maxRetryAfter limits the wait that an error reports.
const maxRetryAfter = 24 * time.Hour

// WithRetryAfter adds to an error with the code Limited how long the caller must wait before a retry can succeed. The wait is
// rounded up to seconds, and survives RPCs. A wait of up to a second is the default, so err itself is returned.
func WithRetryAfter(err error, wait time.Duration) error {
	if wait <= time.Second {
		return err
	}
	return &retryAfterError{err, (min(wait, maxRetryAfter) + time.Second - 1).Truncate(time.Second)}
}

// RetryAfter returns the wait that WithRetryAfter has added to err, or one second.
func RetryAfter(err error) time.Duration {
	if e, ok := errors.AsType[*retryAfterError](err); ok {
		return e.wait
	}
	return time.Second
}

type retryAfterError struct {
	error
	wait time.Duration
}

func (e *retryAfterError) Unwrap() error { return e.error }
