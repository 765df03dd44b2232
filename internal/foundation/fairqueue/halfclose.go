package fairqueue

import (
	"context"
	"errors"
	"time"
)

// halfCloseGrace is how long work may continue for a client that has closed its side of the connection.
const halfCloseGrace = 2 * time.Second

type halfCloseKey struct{}

// AllowHalfClose marks the context of a connection on which a half-close cancels requests, although the client still reads the
// response. Such work continues for halfCloseGrace, unless it or other work of its caller has to wait to start.
func AllowHalfClose(ctx context.Context) context.Context {
	return context.WithValue(ctx, halfCloseKey{}, true)
}

// abandoned reports whether the work's own caller no longer keeps it running.
func (w *Work) abandoned() bool {
	if err := w.ctx.Err(); !errors.Is(err, context.Canceled) || w.ctx.Value(halfCloseKey{}) == nil {
		return err != nil
	}
	if w.canceledAt.IsZero() {
		w.canceledAt = time.Now()
	}
	return time.Since(w.canceledAt) >= halfCloseGrace || w.queue.starts[w.caller.Lane].hasBacklog(w.caller)
}
