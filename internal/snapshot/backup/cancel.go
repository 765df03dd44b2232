package backup

import (
	"context"
	"errors"
	"io"
	"time"
)

// gracePeriod is how long a canceled backup may take to remove its own incomplete snapshot.
const gracePeriod = time.Second

// cleanupTimeout limits the removal of a snapshot that failed verification.
const cleanupTimeout = 10 * time.Second

// ErrAbandoned is the cause with which the context of WithGracePeriod ends.
var ErrAbandoned = errors.New("abandoned a backup that did not end after it was canceled or timed out")

// WithGracePeriod returns a context that ends a second after ctx. A backup is abandoned from then on: nobody waits for it, and it
// renames and deletes nothing, because another leader may be using the destination. Only the abort of its own multipart upload
// continues. Call it before anything that can hang.
func WithGracePeriod(ctx context.Context) (context.Context, context.CancelFunc) {
	grace, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-time.After(gracePeriod):
			cancel(ErrAbandoned)
		case <-grace.Done():
		}
	})
	return grace, func() { stop(); cancel(nil) }
}

// A cancelableFile fails its reads and writes once ctx has ended, so that a large snapshot does not outlast the grace period.
type cancelableFile struct {
	ctx  context.Context
	file io.ReadWriteCloser
}

// Read implements io.Reader.
func (f cancelableFile) Read(p []byte) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	return f.file.Read(p)
}

// Write implements io.Writer.
func (f cancelableFile) Write(p []byte) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	return f.file.Write(p)
}

// Close implements io.Closer.
func (f cancelableFile) Close() error { return f.file.Close() }
