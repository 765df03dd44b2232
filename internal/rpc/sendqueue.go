package rpc

import (
	"context"
	"io"
	"runtime"
	"slices"
	"sync"
)

const (
	queueSoftLimit  = 256 << 10 // queued bytes at which requests and messages wait for space
	queueHardLimit  = 4 << 20   // queued bytes beyond which control frames fail, because the peer has stopped reading
	maxInlineBytes  = 4 << 10   // inline writes stop once this many bytes were written since the last read
	maxUnsent       = 64 << 10  // bytes that may wait in the kernel, where a small message cannot overtake them
	maxPooledBuffer = 2*maxFrameSize + queueSoftLimit

	// At most maxPartialHuge messages above hugeMessage bytes are partly sent, because the receiver buffers them until they are complete.
	hugeMessage    = 1 << 20
	maxPartialHuge = 2
)

// A queueState is the stage of a sendQueue's life. It only increases.
type queueState uint8

const (
	queueOpen     queueState = iota
	queueFlushing            // run returns once the queue is empty
	queueFailed              // a write failed; frames are still accepted until close, but never written
	queueClosed              // frames are neither accepted nor written
)

// A writerState says which goroutine may write to the connection.
type writerState uint8

const (
	writerRunning writerState = iota // the goroutine in run
	writerParked                     // none: the queue is open and empty, and run waits on wake
	writerInline                     // a sender, while run waits on wake
)

// A sendQueue orders and batches the outgoing frames of one connection. DESIGN.md has its state diagram and invariants.
//
// A frame reaches the connection in three steps:
//
//  1. A sender locks the queue. It copies a small message, which fits in one frame, to batch, or appends a large one to large.
//  2. If the writer goroutine is parked, the sender wakes it or, to save that latency, performs step 3 itself.
//  3. writeBatchLocked takes all of batch and one frame of one large message, and writes them with mu released.
//
// Small frames are therefore written in the order in which they were queued. A large message starts after all earlier small
// frames, but later ones can overtake it.
//
// mu guards all mutable state. It is the last lock in the lock order and is never held while blocking. The queue never closes
// the connection: run returns the write error, and link.fail closes the queue and then the connection.
type sendQueue struct {
	conn    io.Writer
	buffers *sync.Pool    // of *buffer, so that an idle connection holds none
	wake    chan struct{} // capacity 1; receives one token for each change from writerParked to writerRunning

	mu        sync.Mutex
	state     queueState
	writer    writerState
	err       error           // the error of the failed write
	goingAway bool            // a go-away frame was queued, so requests are refused
	batch     *buffer         // small frames; nil if there are none
	large     []*largeMessage // served round-robin
	space     chan struct{}   // closed when batch is taken or the queue is closed; nil if no sender is waiting
	dequeued  uint64          // total bytes of small frames passed to the connection
	sinceRead int64           // bytes of any frames passed to the connection since the last noteRead
	writeSeq  uint32          // incremented before and after each write, so odd during one
}

type buffer struct{ bytes []byte }

func newBuffers() *sync.Pool { return &sync.Pool{New: func() any { return new(buffer) }} }

// A largeMessage does not fit in one frame. The queue borrows the sender's bytes instead of copying them.
type largeMessage struct {
	kind kind
	call uint64
	rest []byte        // not yet passed to the connection
	done chan struct{} // closed on removal from sendQueue.large, after which the bytes are not read again

	partialHuge bool // counts towards maxPartialHuge
}

// A receipt identifies a queued request for wasSent. The zero value stands for a request that was never queued.
type receipt struct {
	end   uint64        // for a small request, the value of dequeued that includes it
	large *largeMessage // for a large request, its arguments
}

// newSendQueue returns an open queue. The caller must call run on a separate goroutine.
func newSendQueue(conn io.Writer, buffers *sync.Pool) *sendQueue {
	return &sendQueue{conn: conn, buffers: buffers, wake: make(chan struct{}, 1)}
}

// sendRequest queues a request whose arguments are f.payload, of any size, waiting for space if necessary. It returns
// errConnUnusable after goAway, and errClosed if the queue is closed or ctx ends the wait. If the receipt has a large message, the
// arguments must not change until drop or close. allowInline says that no other sender is expected soon.
func (q *sendQueue) sendRequest(ctx context.Context, f frame, h *requestHeader, allowInline bool) (receipt, error) {
	q.mu.Lock()
	defer q.unlockAndWake()
	if err := q.waitForSpaceLocked(ctx); err != nil {
		return receipt{}, err
	}
	if q.goingAway {
		return receipt{}, errConnUnusable
	}
	b, size := q.batchLocked(), h.size()
	if size+len(f.payload) > maxPayload {
		// The header is a small frame, so that it precedes a later cancel or go-away frame.
		b.bytes = h.append(appendFrameHeader(b.bytes, f.kind, true, f.call, size))
		return receipt{large: q.addLargeLocked(kindArgs, f.call, f.payload)}, nil
	}
	b.bytes = h.append(appendFrameHeader(b.bytes, f.kind, false, f.call, size+len(f.payload)))
	b.bytes = append(b.bytes, f.payload...)
	r := receipt{end: q.dequeued + uint64(len(b.bytes))}
	if allowInline {
		q.tryInlineLocked()
	}
	return r, nil
}

// sendMessage queues a response or stream message of any size. It blocks until the queue has copied the payload, is closed or ctx
// is done, and does not use the payload afterwards. It returns errClosed if nothing was queued. allowInline is as for sendRequest.
func (q *sendQueue) sendMessage(ctx context.Context, f frame, allowInline bool) error {
	large, err := q.enqueueMessage(ctx, f, allowInline)
	if large != nil {
		select {
		case <-large.done:
		case <-ctx.Done():
			q.drop(f.call)
		}
	}
	return err
}

// enqueueMessage is the locked part of sendMessage. It returns nil for a small message.
func (q *sendQueue) enqueueMessage(ctx context.Context, f frame, allowInline bool) (*largeMessage, error) {
	q.mu.Lock()
	defer q.unlockAndWake()
	if err := q.waitForSpaceLocked(ctx); err != nil {
		return nil, err
	}
	if len(f.payload) > maxPayload {
		return q.addLargeLocked(f.kind, f.call, f.payload), nil
	}
	b := q.batchLocked()
	b.bytes = appendFrame(b.bytes, f.kind, false, f.call, f.payload)
	if allowInline {
		q.tryInlineLocked()
	}
	return nil, nil
}

// sendControl queues one frame without blocking, so the reader goroutine and holders of other locks may call it.
func (q *sendQueue) sendControl(k kind, call uint64, payload []byte) error {
	q.mu.Lock()
	defer q.unlockAndWake()
	if q.state == queueClosed {
		return errClosed
	}
	b := q.batchLocked()
	if len(b.bytes) > queueHardLimit {
		return errStalled
	}
	b.bytes = appendFrame(b.bytes, k, false, call, payload)
	return nil
}

// goAway refuses further requests and then queues the go-away frame, which therefore follows every request header.
func (q *sendQueue) goAway() error {
	q.mu.Lock()
	q.goingAway = true
	q.mu.Unlock()
	return q.sendControl(kindGoAway, 0, nil)
}

// drop discards the unwritten part of a call's large message, if any.
func (q *sendQueue) drop(call uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.IndexFunc(q.large, func(m *largeMessage) bool { return m.call == call }); i >= 0 {
		close(q.large[i].done)
		q.large = slices.Delete(q.large, i, i+1)
	}
}

// wasSent reports whether the last byte of a request was passed to the connection, even if that write failed. After close the
// result is final, and false proves that the server did not execute the request.
func (q *sendQueue) wasSent(r receipt) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.large != nil {
		return len(r.large.rest) == 0
	}
	return r.end > 0 && r.end <= q.dequeued
}

// noteRead records that data arrived from the peer, which renews the allowance for inline writes.
func (q *sendQueue) noteRead() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sinceRead = 0
}

// progress returns the inputs of the keepalive check: whether frames are queued, and the write sequence number.
func (q *sendQueue) progress() (queued bool, writeSeq uint32) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return !q.emptyLocked(), q.writeSeq
}

// flush makes run return once the queue is empty. It does not block.
func (q *sendQueue) flush() {
	q.mu.Lock()
	defer q.unlockAndWake()
	q.state = max(q.state, queueFlushing)
}

// close abandons the queued frames and releases all blocked senders. run returns after any write in progress.
func (q *sendQueue) close() {
	q.mu.Lock()
	defer q.unlockAndWake()
	q.state = queueClosed
	for _, m := range q.large {
		close(m.done)
	}
	q.large = nil
	q.signalSpaceLocked()
}

// run is the writer goroutine. It returns when the queue is flushed or closed, or with the error of a failed write, inline or not.
func (q *sendQueue) run() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.state < queueFailed {
		switch {
		case !q.emptyLocked():
			q.writeBatchLocked()
		case q.state == queueFlushing:
			return nil
		default:
			q.writer = writerParked
			q.mu.Unlock()
			<-q.wake
			runtime.Gosched() // Let runnable senders join this batch.
			q.mu.Lock()
		}
	}
	return q.err
}

// unlockAndWake unlocks mu and wakes the writer goroutine if it is parked and has work.
func (q *sendQueue) unlockAndWake() {
	wake := q.writer == writerParked && (q.state != queueOpen || !q.emptyLocked())
	if wake {
		q.writer = writerRunning
	}
	q.mu.Unlock()
	if wake {
		q.wake <- struct{}{}
	}
}

// tryInlineLocked writes the caller's frame on the caller's goroutine if the writer is parked, in which case no other frame is
// queued. The write ignores the caller's deadline, so it is limited to what fits in the kernel's send buffer.
func (q *sendQueue) tryInlineLocked() {
	if q.writer == writerParked && q.sinceRead+int64(len(q.batch.bytes)) <= maxInlineBytes {
		q.writer = writerInline
		q.writeBatchLocked()
		q.writer = writerParked // The caller's unlockAndWake hands over anything that happened during the write.
	}
}

// writeBatchLocked performs one write, during which it releases mu. Only the goroutine that q.writer names may call it.
func (q *sendQueue) writeBatchLocked() {
	b := q.batchLocked()
	q.batch = nil
	q.dequeued += uint64(len(b.bytes))
	q.signalSpaceLocked()
	b.bytes = q.appendLargeFrameLocked(b.bytes)
	q.sinceRead += int64(len(b.bytes))
	q.writeSeq++

	q.mu.Unlock()
	_, err := q.conn.Write(b.bytes)
	if cap(b.bytes) <= maxPooledBuffer {
		b.bytes = b.bytes[:0]
		q.buffers.Put(b)
	}
	q.mu.Lock()

	q.writeSeq++
	if err != nil {
		q.state, q.err = max(q.state, queueFailed), err
	}
}

// appendLargeFrameLocked appends the next frame of a large message to b, and moves that message to the back.
func (q *sendQueue) appendLargeFrameLocked(b []byte) []byte {
	if len(q.large) == 0 {
		return b
	}
	i := q.nextLargeLocked()
	m := q.large[i]
	m.partialHuge = m.partialHuge || len(m.rest) > hugeMessage
	q.large = slices.Delete(q.large, i, i+1)
	n := min(len(m.rest), maxPayload)
	b = appendFrame(b, m.kind, n < len(m.rest), m.call, m.rest[:n])
	if m.rest = m.rest[n:]; len(m.rest) > 0 {
		q.large = append(q.large, m)
	} else {
		close(m.done)
	}
	return b
}

// nextLargeLocked returns the index of the first large message that may send a frame.
func (q *sendQueue) nextLargeLocked() int {
	partial := 0
	for _, m := range q.large {
		if m.partialHuge {
			partial++
		}
	}
	return slices.IndexFunc(q.large, func(m *largeMessage) bool {
		return partial < maxPartialHuge || m.partialHuge || len(m.rest) <= hugeMessage
	})
}

// waitForSpaceLocked blocks, with mu released, until batch is below the soft limit. It returns errClosed if the queue is closed or
// ctx is done first.
func (q *sendQueue) waitForSpaceLocked(ctx context.Context) error {
	for q.state != queueClosed {
		if q.batch == nil || len(q.batch.bytes) < queueSoftLimit {
			return nil
		}
		if q.space == nil {
			q.space = make(chan struct{})
		}
		space := q.space
		q.mu.Unlock()
		select {
		case <-space:
			q.mu.Lock()
		case <-ctx.Done():
			q.mu.Lock()
			return errClosed
		}
	}
	return errClosed
}

func (q *sendQueue) signalSpaceLocked() {
	if q.space != nil {
		close(q.space)
		q.space = nil
	}
}

func (q *sendQueue) emptyLocked() bool { return q.batch == nil && len(q.large) == 0 }

// batchLocked returns batch, taking a buffer from the pool if there is none.
func (q *sendQueue) batchLocked() *buffer {
	if q.batch == nil {
		q.batch = q.buffers.Get().(*buffer)
	}
	return q.batch
}

func (q *sendQueue) addLargeLocked(k kind, call uint64, payload []byte) *largeMessage {
	m := &largeMessage{kind: k, call: call, rest: payload, done: make(chan struct{})}
	q.large = append(q.large, m)
	return m
}
