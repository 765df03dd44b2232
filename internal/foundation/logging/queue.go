package logging

import (
	"bytes"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxWait is how long a log call waits for its line, in total over all outputs. Callers may hold locks that requests need.
	maxWait = 5 * time.Millisecond
	// queueBytes limits the lines that wait for a destination. As much again can be in a write.
	queueBytes = 1 << 20
	// burstBytes replaces queueBytes in a queue whose callers wait. Beyond queueBytes, a working destination slows them down.
	burstBytes = 8 << 20
	// idleBytes limits the buffers that an empty queue retains.
	idleBytes = 64 << 10
	// stallTimeout is how long a write may take before its destination is reported as blocked.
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
	waits   bool          // callers wait for their lines: see await
	pause   time.Duration // if positive, all lines of this period become one write
	dropped func(lines int)
	onStall func() // runs when a write has taken stallTimeout; may be nil
	onBatch func() // runs after each batch of writes; may be nil
}

// A queue writes lines in order, on a goroutine that ends whenever none are left.
type queue struct {
	queueConfig
	start   func()      // run, bound once so that starting it does not allocate
	slow    *time.Timer // runs during each write
	writing batch       // belongs to the goroutine, as does midLine
	midLine bool        // a failed write left part of a line

	finished atomic.Uint64 // writes that have returned

	// mu guards the rest.
	mu          sync.Mutex
	changed     sync.Cond
	pending     batch
	added, done uint64 // numbers of the last line that was queued, and that was written or failed
	running     bool
	behind      bool   // a caller's wait timed out, and the queue has not been empty since
	hungWrite   uint64 // number of the last write that outlasted a caller's whole wait
	abandoned   bool   // a drain timed out, and the queue has not been empty since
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
// unless force is set, full.
func (q *queue) add(level slog.Level, line []byte, force bool) uint64 {
	q.mu.Lock()
	p := &q.pending
	if q.closed || !(force || q.fits(line)) {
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

// fits reports whether there is room for a line. The caller must hold mu.
func (q *queue) fits(line []byte) bool {
	size := len(q.pending.text) + len(line)
	if !q.waits {
		return size <= queueBytes
	}
	return !q.behind || size <= burstBytes // callers that wait have only one line each
}

// wake starts the goroutine unless it is running. The caller must hold mu.
func (q *queue) wake() {
	if !q.running {
		q.running = true
		go q.start()
	}
}

// await waits until a line has been written, or until the deadline. After one caller's timeout, the others do not wait until the
// queue is empty again, unless a burst is filling it while the destination accepts writes.
func (q *queue) await(line uint64, deadline time.Time) {
	if !q.waits {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	write := q.finished.Load() + 1
	inBurst := len(q.pending.text) > queueBytes && write != q.hungWrite
	if q.behind && !inBurst {
		return
	}
	q.waitWhile(func() bool { return q.done < line }, deadline)
	if q.done >= line {
		return
	}
	q.behind = true
	if q.finished.Load() < write {
		q.hungWrite = write
	}
}

// waitWhile waits until busy returns false, or until the deadline. The caller must hold mu.
func (q *queue) waitWhile(busy func() bool, deadline time.Time) {
	timer := time.AfterFunc(time.Until(deadline), func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.changed.Broadcast()
	})
	defer timer.Stop()
	for busy() && time.Now().Before(deadline) {
		q.changed.Wait()
	}
}

func (q *queue) stall() {
	if q.onStall != nil {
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
	q.running, q.behind, q.abandoned = false, false, false
	q.changed.Broadcast()
}

func (q *queue) writeBatch() {
	begin := 0
	for _, w := range q.writing.writes {
		q.slow.Reset(stallTimeout)
		q.write(w.level, q.writing.text[begin:w.end])
		q.finished.Add(1)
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
	last := q.added
	busy := func() bool { return q.running && (q.closed || q.done < last) }
	q.waitWhile(func() bool { return busy() && !q.abandoned }, deadline)
	q.abandoned = busy()
	return !q.abandoned, q.closeErr
}
