package backup

import (
	"context"
	"errors"
	"io"
	"time"
)

// cleanupTimeout limits how long a backup that has failed waits for the removal of its data.
const cleanupTimeout = 10 * time.Second

// ErrAbandoned is the cause to pass to abandon.WithGracePeriod, before anything that can hang. In that period, a canceled backup may
// remove its own incomplete snapshot. Afterwards nobody waits for it, and it renames and deletes nothing, because another leader may be
// using the destination. Only the abort of its own multipart upload continues.
var ErrAbandoned = errors.New("abandoned a backup that did not end after it was canceled or timed out")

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
