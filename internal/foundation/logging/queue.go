package logging

import (
	"bytes"
	"log/slog"
	"sync"
	"time"
)

const (
	// queueBytes limits the lines that wait for a destination. As much again can be in a write.
	queueBytes = 1 << 20
	// idleBytes limits the buffers that an empty queue retains.
	idleBytes = 64 << 10
	// stallTimeout is how long a write may take before callers stop waiting for their lines.
	stallTimeout = time.Second
)

// A destination is what a queue writes to. It may hang. Its methods are never called concurrently.
type destination interface {
	write(level slog.Level, text []byte) (int, error)
	Close() error
}

// queueConfig configures a queue. No function is called with the queue's mutex held.
type queueConfig struct {
	to      destination
	waits   bool          // callers wait for their lines, unless the queue is stalled
	pause   time.Duration // if positive, all lines of this period become one write
	dropped func(lines int)
	onStall func() // may be nil
	onBatch func() // runs after each batch of writes; may be nil
}

// A queue writes lines in order, on a goroutine that ends whenever none are left. It is stalled from the time that a write has
// taken stallTimeout until it is empty.
type queue struct {
	queueConfig
	start   func()      // run, bound once so that starting it does not allocate
	slow    *time.Timer // runs during each write
	writing batch       // belongs to the goroutine, as does midLine
	midLine bool        // a failed write left part of a line

	// mu guards the rest.
	mu          sync.Mutex
	changed     sync.Cond
	pending     batch
	added, done uint64 // numbers of the last line that was queued, and that was written or failed
	running     bool
	stalled     bool
	abandoned   bool // a drain timed out, and the queue has not been empty since
	closed      bool
	closeErr    error
}

// A batch is a text that is divided into writes.
type batch struct {
	text   []byte
	writes []span
}

type span struct {
	end   int
	level slog.Level
}

func newQueue(c queueConfig) *queue {
	q := &queue{queueConfig: c}
	q.start, q.changed.L = q.run, &q.mu
	q.slow = time.AfterFunc(time.Hour, q.stall)
	q.slow.Stop()
	return q
}

// add queues a copy of a line and returns its number for await. It never blocks. It drops the line if the queue is closed or,
// unless force is set, full. A line whose caller will wait always fits, because each caller has only one.
func (q *queue) add(level slog.Level, line []byte, force bool) uint64 {
	q.mu.Lock()
	p := &q.pending
	if fits := force || (q.waits && !q.stalled) || len(p.text)+len(line) <= queueBytes; !fits || q.closed {
		q.mu.Unlock()
		q.dropped(countLines(line))
		return 0
	}
	defer q.mu.Unlock()
	if q.pause > 0 {
		p.writes = p.writes[:0]
	}
	p.text = append(p.text, line...)
	p.writes = append(p.writes, span{len(p.text), level})
	q.added++
	q.wake()
	return q.added
}

// wake starts the goroutine unless it is running. The caller must hold mu.
func (q *queue) wake() {
	if !q.running {
		q.running = true
		go q.start()
	}
}

// await returns when a line has been written or the queue is stalled, or at once if the queue's callers do not wait.
func (q *queue) await(line uint64) {
	if !q.waits {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.done < line && !q.stalled {
		q.changed.Wait()
	}
}

func (q *queue) stall() {
	q.mu.Lock()
	begins := q.running && !q.stalled
	q.stalled = q.running
	q.changed.Broadcast()
	q.mu.Unlock()
	if begins && q.onStall != nil {
		q.onStall()
	}
}

func (q *queue) run() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.pending.writes) > 0 {
		q.writing, q.pending = q.pending, batch{q.writing.text[:0], q.writing.writes[:0]}
		last := q.added
		q.mu.Unlock()
		q.writeBatch()
		q.mu.Lock()
		q.done = last
		q.changed.Broadcast()
	}
	if q.closed {
		q.mu.Unlock()
		err := q.to.Close()
		q.mu.Lock()
		q.closeErr = err
	}
	if cap(q.writing.text)+cap(q.pending.text) > idleBytes {
		q.writing, q.pending = batch{}, batch{}
	}
	q.running, q.stalled, q.abandoned = false, false, false
	q.changed.Broadcast()
}

func (q *queue) writeBatch() {
	begin := 0
	for _, w := range q.writing.writes {
		q.slow.Reset(stallTimeout)
		q.write(w.level, q.writing.text[begin:w.end])
		begin = w.end
	}
	q.slow.Stop()
	if q.onBatch != nil {
		q.onBatch()
	}
	time.Sleep(q.pause)
}

// write first ends a partial line, if there is one.
func (q *queue) write(level slog.Level, text []byte) {
	if q.midLine {
		if _, err := q.to.write(level, []byte{'\n'}); err != nil {
			q.dropped(countLines(text))
			return
		}
	}
	n, err := q.to.write(level, text)
	q.midLine = err != nil && n > 0 && text[n-1] != '\n'
	if err != nil {
		q.dropped(countLines(text[n:]))
	}
}

func countLines(text []byte) int { return bytes.Count(text, []byte{'\n'}) }

// close makes the goroutine close the destination after the queued lines. It does not wait, and is idempotent.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.closed = true
		q.wake()
	}
}

// drain waits for the lines that are queued now and, after close, for the destination to close. It reports whether that happened
// before the deadline. After a timeout, later calls do not wait again until the destination has caught up. The error is that of closing it.
func (q *queue) drain(deadline time.Time) (bool, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	timer := time.AfterFunc(time.Until(deadline), func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.changed.Broadcast()
	})
	defer timer.Stop()
	last := q.added
	busy := func() bool { return q.running && (q.closed || q.done < last) }
	for busy() && !q.abandoned && time.Now().Before(deadline) {
		q.changed.Wait()
	}
	q.abandoned = busy()
	return !q.abandoned, q.closeErr
}
