package logging

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/retry"
)

const (
	// asyncQueueBytes limits the lines that wait for an AsyncWriter's destination. As much again can be in a write.
	asyncQueueBytes = 1 << 20
	// asyncPause separates writes, so that a busy log costs one system call for many lines.
	asyncPause = 5 * time.Millisecond
)

// An AsyncWriter queues lines for a destination that may hang, and writes them in batches. It is safe for concurrent use.
type AsyncWriter struct {
	out     io.WriteCloser
	dropped func(lines int)
	wake    chan struct{}
	done    chan struct{} // closed after out is closed
	err     error         // result of closing out; set before done is closed

	// mu guards the rest.
	mu      sync.Mutex
	pending []byte
	closed  bool
}

// NewAsyncWriter starts a writer, which Close stops. It calls dropped for lines that do not fit in the queue or that out fails to
// write. dropped must not block.
func NewAsyncWriter(out io.WriteCloser, dropped func(lines int)) *AsyncWriter {
	w := &AsyncWriter{out: out, dropped: dropped, wake: make(chan struct{}, 1), done: make(chan struct{})}
	go w.run()
	return w
}

// Write queues or drops a line, which must end in a newline. It never blocks or fails.
func (w *AsyncWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	fits := !w.closed && len(w.pending)+len(line) <= asyncQueueBytes
	if fits {
		w.pending = append(w.pending, line...)
	}
	w.mu.Unlock()
	if fits {
		w.notify()
	} else {
		w.dropped(countLines(line))
	}
	return len(line), nil
}

func (w *AsyncWriter) notify() { retry.Wake(w.wake) }

func (w *AsyncWriter) run() {
	defer close(w.done)
	var batch []byte
	midLine := false // a failed write left part of a line
	for range w.wake {
		w.mu.Lock()
		batch, w.pending = w.pending, batch[:0]
		closed := w.closed
		w.mu.Unlock()
		if len(batch) > 0 {
			midLine = w.writeBatch(batch, midLine)
		}
		if closed {
			w.err = w.out.Close()
			return
		}
		time.Sleep(asyncPause)
	}
}

// writeBatch first ends a partial line, if there is one, and reports whether it leaves one.
func (w *AsyncWriter) writeBatch(batch []byte, midLine bool) bool {
	if midLine {
		if _, err := io.WriteString(w.out, "\n"); err != nil {
			w.dropped(countLines(batch))
			return true
		}
	}
	n, err := w.out.Write(batch)
	if err == nil {
		return false
	}
	w.dropped(countLines(batch[n:]))
	return n > 0 && batch[n-1] != '\n'
}

func countLines(text []byte) int { return bytes.Count(text, []byte{'\n'}) }

// Close waits up to a second for the queued lines to be written and the destination to be closed. If the destination hangs,
// Close fails, and the goroutine ends once its writes return.
func (w *AsyncWriter) Close() error {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.notify()
	select {
	case <-w.done:
		return w.err
	case <-time.After(drainTimeout):
		return errors.New("timed out writing the last log lines")
	}
}

// An asyncOutput is the destination of a Logger's AsyncWriter. It logs the number of dropped lines once a write succeeds.
type asyncOutput struct {
	out     io.Writer
	log     *slog.Logger
	dropped atomic.Int64
}

func newAsyncOutput(out io.Writer, log *slog.Logger) *AsyncWriter {
	o := &asyncOutput{out: out, log: log}
	return NewAsyncWriter(o, func(lines int) { o.dropped.Add(int64(lines)) })
}

func (o *asyncOutput) Write(batch []byte) (int, error) {
	var dropped int64
	n, err := o.out.Write(batch)
	if err == nil {
		dropped = o.dropped.Swap(0)
	}
	if dropped > 0 {
		o.log.Warn("dropped log lines because the output was not accepting writes", "lines", dropped)
	}
	return n, err
}

// Close leaves the output open.
func (o *asyncOutput) Close() error { return nil }
