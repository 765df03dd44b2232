package remoteexec

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"lictor/internal/foundation/retry"
)

// Output limits.
const (
	chunkSize    = 4 << 10
	chunkDelay   = 500 * time.Millisecond // how long a partial chunk waits for more output
	minHeartbeat = 50 * time.Millisecond
	maxOutput    = 1 << 20
	maxUnsent    = 256 << 10 // the command blocks when this much is buffered
)

// A reporter writes a job's results to KV.
type reporter struct {
	store         Store
	session, base string
	chunks        int
	heartbeat     time.Duration // idle time after which an empty chunk is sent; 0 means never
}

// errSessionGone means that the client is no longer waiting for results.
var errSessionGone = errors.New("job session was invalidated")

func (r *reporter) put(ctx context.Context, name string, value []byte) error {
	ok, err := r.store.Put(ctx, r.base+name, value, r.session)
	if err == nil && !ok {
		err = errSessionGone
	}
	return err
}

// putLine adds a line from the agent to the output.
func (r *reporter) putLine(ctx context.Context, text string) error {
	return r.putChunk(ctx, []byte(text+"\n"))
}

func (r *reporter) putChunk(ctx context.Context, text []byte) error {
	err := r.put(ctx, fmt.Sprintf("out/%05x", r.chunks), text)
	r.chunks++
	return err
}

// stream sends output until it ends or a write fails. It sends heartbeats, because the client abandons a silent job.
func (r *reporter) stream(ctx context.Context, out *outputBuffer) error {
	defer out.stop()
	delay := chunkDelay
	if r.heartbeat > 0 {
		delay = min(delay, r.heartbeat)
	}
	lastSent := time.Now()
	for {
		text, more := out.next(ctx, delay)
		if len(text) > 0 || more && r.heartbeat > 0 && time.Since(lastSent) >= r.heartbeat {
			if err := r.putChunk(ctx, text); err != nil {
				return fmt.Errorf("report output: %w", err)
			}
			lastSent = time.Now()
		}
		if !more {
			return nil
		}
	}
}

// An outputBuffer is a bounded buffer for a command's output.
type outputBuffer struct {
	mu      sync.Mutex // guards the fields below
	notFull *sync.Cond // broadcast when unsent shrinks or the reader stops
	unsent  []byte
	total   int
	closed  bool // the writer has finished
	stopped bool // the reader has finished

	ready   chan struct{} // signaled when a full chunk is available or the buffer is closed
	drained chan struct{} // closed when the reader has finished
}

func newOutputBuffer() *outputBuffer {
	c := &outputBuffer{ready: make(chan struct{}, 1), drained: make(chan struct{})}
	c.notFull = sync.NewCond(&c.mu)
	return c
}

// Write never fails. It blocks while the buffer is full, and discards output beyond maxOutput.
func (c *outputBuffer) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := len(p)
	for len(p) > 0 && !c.stopped && c.total < maxOutput {
		if len(c.unsent) >= maxUnsent {
			c.notFull.Wait()
			continue
		}
		part := p[:min(len(p), chunkSize, maxOutput-c.total)]
		p = p[len(part):]
		c.unsent = append(c.unsent, part...)
		if c.total += len(part); c.total == maxOutput {
			c.unsent = append(c.unsent, fmt.Sprintf("\n[output truncated after %d bytes]\n", maxOutput)...)
		}
		if len(c.unsent) >= chunkSize {
			c.wake()
		}
	}
	return n, nil
}

func (c *outputBuffer) wake() { retry.Wake(c.ready) }

// close marks the end of the output.
func (c *outputBuffer) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.wake()
}

// stop unblocks writers and discards their further output.
func (c *outputBuffer) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	c.notFull.Broadcast()
	close(c.drained)
}

// next returns a full chunk, or a partial one after delay. more is false at the end of the output.
func (c *outputBuffer) next(ctx context.Context, delay time.Duration) (text []byte, more bool) {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-c.ready:
	case <-timer.C:
	case <-ctx.Done():
		return nil, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n := min(len(c.unsent), chunkSize)
	text = append([]byte(nil), c.unsent[:n]...)
	c.unsent = append(c.unsent[:0:0], c.unsent[n:]...)
	c.notFull.Broadcast()
	if c.closed || len(c.unsent) >= chunkSize {
		c.wake()
	}
	return text, !c.closed || len(c.unsent) > 0
}
