package logging

import (
	"fmt"
	"log/slog"
	"time"
)

const (
	// queueSize is the maximum number of lines buffered for a slow writer.
	queueSize = 1024
	// drainTimeout limits how long Close waits for the queue to drain.
	drainTimeout = time.Second
)

// A queue buffers lines for a writer that may hang, so that logging never blocks on it. It drops lines while it is full, and logs
// their count once there is space.
type queue struct {
	w       priorityWriter
	pending chan queuedLine
	dropped int           // lines dropped since the last notice; guarded by Logger.mu
	done    chan struct{} // closed after w is closed
	err     error         // result of closing w; set before done is closed
}

type queuedLine struct {
	level slog.Level
	text  []byte
}

// newQueue starts a queue. Close stops its goroutine and closes w.
func newQueue(w priorityWriter) *queue {
	q := &queue{w: w, pending: make(chan queuedLine, queueSize), done: make(chan struct{})}
	go q.run()
	return q
}

// run writes queued lines until Close is called, then closes the writer.
func (q *queue) run() {
	defer close(q.done)
	for line := range q.pending {
		// The error cannot be logged, and the line also went to standard output.
		_ = q.w.write(line.level, line.text)
	}
	q.err = q.w.Close()
}

func (q *queue) write(level slog.Level, line []byte) error {
	if q.dropped > 0 {
		notice := fmt.Sprintf("[WARN]  agent: dropped log lines because syslog is not accepting writes: lines=%d\n", q.dropped)
		if !q.offer(queuedLine{slog.LevelWarn, []byte(notice)}) {
			q.dropped++
			return nil
		}
		q.dropped = 0
	}
	if !q.offer(queuedLine{level, line}) {
		q.dropped++
	}
	return nil
}

func (q *queue) offer(line queuedLine) bool {
	select {
	case q.pending <- line:
		return true
	default:
		return false
	}
}

// Close waits up to drainTimeout for the queue to drain. If the writer hangs, its goroutine is abandoned.
func (q *queue) Close() error {
	close(q.pending)
	select {
	case <-q.done:
		return q.err
	case <-time.After(drainTimeout):
		return fmt.Errorf("syslog: failed to write %d log lines", len(q.pending)+1)
	}
}
