package rpc

import (
	"context"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/retry"
)

// An endpoint is the client or server logic on top of a link.
type endpoint interface {
	// receive handles one frame on the reader goroutine and must not block. An error closes the link.
	receive(f frame) error
	// tick runs at each keepalive interval and reports whether calls are in flight. An error closes the link.
	tick() (busy bool, err error)
	// onClose is called once, after the send queue is closed and before the connection is.
	onClose(err error)
}

// A link is one end of a multiplexed RPC connection. It runs a reader goroutine, a writer goroutine and a keepalive timer, all of
// which fail stops.
type link struct {
	conn       net.Conn
	frames     *frameReader
	queue      *sendQueue
	endpoint   endpoint
	interval   time.Duration                 // keepalive interval
	shared     retry.Tick                    // aligns the keepalives
	writerDone chan struct{}                 // closed when the writer goroutine has exited
	received   atomic.Bool                   // whether data was read since the last tick
	readSignal atomic.Pointer[chan struct{}] // closed and reset by the next read; nil if no ping is waiting
	keepalive  keepalive
	yield      bool // set by the reader when it has woken the goroutine of a sequential call

	mu    sync.Mutex  // guards the fields below
	err   error       // why the link was closed
	timer *time.Timer // nil until run
}

func newLink(conn net.Conn, frames *frameReader, queue *sendQueue, interval time.Duration, e endpoint) *link {
	l := &link{conn: conn, frames: frames, queue: queue, endpoint: e, interval: interval, writerDone: make(chan struct{})}
	frames.onRead = func() {
		queue.noteRead()
		l.received.Store(true)
		if signal := l.readSignal.Load(); signal != nil && l.readSignal.CompareAndSwap(signal, nil) {
			close(*signal)
		}
	}
	return l
}

// run reads frames until the link is closed, then waits for the writer goroutine. The first keepalive check is after firstTick.
func (l *link) run(firstTick time.Duration) {
	if !l.start(firstTick) {
		return
	}
	for {
		f, err := l.frames.next()
		if err == nil {
			err = l.receive(f)
		}
		if err != nil {
			l.fail(err)
			break
		}
		if l.yield {
			l.yield = false
			runtime.Gosched() // Run the woken goroutine here: waking another processor takes longer.
		}
	}
	<-l.writerDone
}

// start starts the writer goroutine and the keepalive timer. It returns false if the link is already closed.
func (l *link) start(firstTick time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return false
	}
	l.timer = time.AfterFunc(firstTick, l.tick)
	go func() {
		defer close(l.writerDone)
		if err := l.queue.run(); err != nil {
			l.fail(err)
		}
	}()
	return true
}

func (l *link) receive(f frame) error {
	switch f.kind {
	case kindPing:
		return l.queue.sendControl(kindPong, 0, nil)
	case kindPong:
		return nil
	default:
		return l.endpoint.receive(f)
	}
}

// nextRead returns a channel that is closed the next time data is read.
func (l *link) nextRead() <-chan struct{} {
	created := make(chan struct{})
	for {
		if signal := l.readSignal.Load(); signal != nil {
			return *signal
		}
		if l.readSignal.CompareAndSwap(nil, &created) {
			return created
		}
	}
}

// ping sends a ping and blocks until any data arrives. It returns errConnUnusable if the link closes first.
func (l *link) ping(ctx context.Context) error {
	received := l.nextRead()
	if l.queue.sendControl(kindPing, 0, nil) != nil {
		return errConnUnusable
	}
	select {
	case <-received:
		return nil
	case <-l.writerDone:
		return errConnUnusable
	case <-ctx.Done():
		return ctx.Err()
	}
}

// fail is the only place where a link is closed. Only the first call has an effect:
//
//  1. It closes the send queue, which makes wasSent final and releases blocked senders.
//  2. It fails the endpoint's calls. This precedes step 3 because closing a TLS connection can block.
//  3. It closes the connection, which unblocks the reader and any write in progress.
func (l *link) fail(err error) {
	l.mu.Lock()
	first := l.err == nil
	if first {
		l.err = err
		if l.timer != nil {
			l.timer.Stop()
		}
	}
	l.mu.Unlock()
	if first {
		l.queue.close()
		l.endpoint.onClose(err)
		l.conn.Close()
	}
}

// flushTimeout limits how long shutdown waits for queued frames to be written.
const flushTimeout = time.Second

// shutdown writes the queued frames and then closes the link with err.
func (l *link) shutdown(err error) {
	l.mu.Lock()
	started := l.timer != nil
	l.mu.Unlock()
	if started {
		l.conn.SetWriteDeadline(time.Now().Add(flushTimeout))
		l.queue.flush()
		<-l.writerDone
	}
	l.fail(err)
}

// tick runs one keepalive check and schedules the next.
func (l *link) tick() {
	busy, err := l.endpoint.tick()
	if err != nil {
		l.fail(err)
		return
	}
	queued, writeSeq := l.queue.progress()
	switch l.keepalive.tick(l.received.Swap(false), busy || queued, writeSeq) {
	case verdictPing:
		err = l.queue.sendControl(kindPing, 0, nil)
	case verdictDead:
		err = errDead
	case verdictStalled:
		err = errStalled
	}
	if err != nil {
		l.fail(err)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.timer.Reset(l.shared.Next(l.interval))
	}
}

// A keepalive detects a dead or stalled peer from the observations made at each tick.
type keepalive struct {
	silentTicks  int    // ticks since data was last read
	pings        int    // pings sent since data was last read
	writeSeq     uint32 // the write sequence number at the last tick
	blockedTicks int    // ticks for which the same write has been in progress
}

type verdict int

const (
	verdictAlive verdict = iota
	verdictPing
	verdictDead
	verdictStalled
)

const (
	maxPings        = 2  // unanswered pings after which the peer is dead
	idleTicks       = 15 // silent ticks before the first ping when no calls are in flight
	maxBlockedTicks = 5  // ticks for which one write may block
)

// tick returns the action to take. writeSeq is odd while a write is in progress.
func (k *keepalive) tick(received, busy bool, writeSeq uint32) verdict {
	if writeSeq%2 == 1 && writeSeq == k.writeSeq {
		k.blockedTicks++
	} else {
		k.blockedTicks, k.writeSeq = 0, writeSeq
	}
	if received {
		k.silentTicks, k.pings = 0, 0
	} else {
		k.silentTicks++
	}
	switch {
	case k.blockedTicks >= maxBlockedTicks:
		return verdictStalled
	case received:
		return verdictAlive
	case k.pings >= maxPings:
		return verdictDead
	case k.pings > 0 || busy || k.silentTicks >= idleTicks:
		k.pings++
		return verdictPing
	default:
		return verdictAlive
	}
}
