package rpc

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/fairqueue"
)

const msgReplyTooLarge = "RPC response is too large"

// Calls with more than smallArgs bytes of arguments wait while maxLargeArgs are in flight. The rest of the server's limit is for
// small calls, streams, and canceled calls that the server still counts.
const (
	smallArgs    = 16 << 10
	maxLargeArgs = DefaultMaxPending / 2
)

// errConnUnusable means that the connection was closed or retired before the request was queued. The pool then uses a new one.
var errConnUnusable = errors.New("connection closed before the RPC was sent")

// A clientConn is the client end of a multiplexed connection.
type clientConn struct {
	pool  *Pool
	entry *poolEntry
	link  *link
	args  *fairqueue.Semaphore // bytes of large arguments in flight

	fragments atomic.Uint32 // counts the frames of large responses; see WithCongestion

	mu          sync.Mutex // guards the fields below
	calls       map[uint64]*pendingCall
	streams     int // how many of calls are streams
	concurrency concurrencyTracker
	lastID      uint64        // ID of the newest call
	tickID      uint64        // lastID at the previous tick
	idle        time.Duration // time without calls
	err         error         // if set, the connection accepts no new calls
}

// A pendingCall is a call that awaits its response. The goroutine that removes it from clientConn.calls sets the result and signals
// done.
type pendingCall struct {
	done    chan struct{} // capacity 1
	parts   reassembly
	reply   []byte
	err     error
	connErr error   // the connection's error, if it broke
	stream  *Stream // if set, receives the frames and the error instead
}

func newClientConn(p *Pool, entry *poolEntry, conn net.Conn, frames *frameReader) *clientConn {
	c := &clientConn{pool: p, entry: entry, calls: map[uint64]*pendingCall{}, args: fairqueue.NewSemaphore(maxLargeArgs, 0)}
	c.link = newLink(conn, frames, newSendQueue(conn, p.buffers), p.config.Keepalive, c)
	c.link.shared = p.config.Tick
	return c
}

// prepare returns an error if ctx is done or the header is invalid.
func (h *requestHeader) prepare(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return h.check()
}

// setTimeout records the time left until the deadline of ctx.
func (h *requestHeader) setTimeout(ctx context.Context) error {
	deadline, ok := ctx.Deadline()
	if !ok {
		return nil
	}
	if h.timeout = time.Until(deadline); h.timeout <= 0 {
		return context.DeadlineExceeded
	}
	return nil
}

// call sends a request and blocks until the response arrives or ctx is done. It returns errConnUnusable if the request must go over
// another connection.
func (c *clientConn) call(ctx context.Context, h *requestHeader, args []byte) ([]byte, error) {
	if size := int64(len(args)); size > smallArgs {
		caller := h.Origin().Caller()
		if err := c.args.Acquire(ctx, caller, size); err != nil {
			return nil, err
		}
		defer c.args.Release(caller, size)
	}
	if err := h.setTimeout(ctx); err != nil {
		return nil, err
	}
	pending := c.pool.freeCalls.Get().(*pendingCall)
	id, sequential, err := c.register(pending)
	if err != nil {
		return nil, err
	}
	fragments := c.fragments.Load()
	receipt, err := c.link.queue.sendRequest(ctx, frame{kind: kindCall, call: id, payload: args}, h, sequential)
	if errors.Is(err, errConnUnusable) && c.unregister(id) {
		return nil, errConnUnusable
	}
	// Any other error means that ctx is done or the link is closing, so this select does not block forever.
	select {
	case <-pending.done:
	case <-ctx.Done():
		if c.cancel(id) {
			if c.fragments.Load() != fragments {
				noteCongestion(ctx)
			}
			return nil, ctx.Err()
		}
		<-pending.done // The result is being delivered.
	}
	if receipt.large != nil { // The server may reject a request early, and the caller may then reuse args.
		c.link.queue.drop(id)
	}
	if pending.connErr != nil { // The reader may still be using pending, so it is not reused.
		return nil, &ConnError{Target: c.entry.target, Sent: c.link.queue.wasSent(receipt), Err: pending.connErr}
	}
	reply, err := pending.reply, pending.err
	*pending = pendingCall{done: pending.done}
	c.pool.freeCalls.Put(pending)
	if err != nil {
		return nil, err
	}
	return reply, nil
}

// unregister removes a call whose request was not queued. It returns false if onClose has already failed the call.
func (c *clientConn) unregister(id uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.removeLocked(id) != nil
}

// register assigns a call ID and reports whether calls on this connection are sequential. Streams do not count.
func (c *clientConn) register(pending *pendingCall) (id uint64, sequential bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return 0, false, errConnUnusable
	}
	c.lastID++
	c.calls[c.lastID] = pending
	if pending.stream != nil {
		c.streams++
		return c.lastID, false, nil
	}
	return c.lastID, c.concurrency.observe(len(c.calls) - c.streams), nil
}

// removeLocked removes a call and returns it, or nil if it is not pending.
func (c *clientConn) removeLocked(id uint64) *pendingCall {
	pending := c.calls[id]
	delete(c.calls, id)
	if pending != nil && pending.stream != nil {
		c.streams--
	}
	return pending
}

// cancel removes a call and tells the server to cancel it. It returns false if the call is no longer pending.
func (c *clientConn) cancel(id uint64) bool {
	c.mu.Lock()
	pending := c.removeLocked(id)
	c.mu.Unlock()
	if pending == nil {
		return false
	}
	c.link.queue.drop(id)
	if err := c.link.queue.sendControl(kindCancel, id, nil); err != nil {
		c.link.fail(err)
	}
	return true
}

// tick closes the connection once it has been idle for PoolConfig.Idle, or is retired and has no calls.
func (c *clientConn) tick() (busy bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if busy = len(c.calls) > 0; busy || c.lastID != c.tickID {
		c.tickID, c.idle = c.lastID, 0
		return busy, nil
	}
	if c.idle += c.pool.config.Keepalive; c.idle >= c.pool.config.Idle {
		c.err = errIdle
	}
	return false, c.err
}

// onClose fails all pending calls.
func (c *clientConn) onClose(err error) {
	c.pool.remove(c.entry)
	c.mu.Lock()
	if c.err == nil {
		c.err = err
	}
	calls := c.calls
	c.calls, c.streams = map[uint64]*pendingCall{}, 0
	c.mu.Unlock()
	for _, pending := range calls {
		pending.connLost(unexpectedEOF(err))
	}
	if len(calls) > 0 {
		c.pool.config.Log.Debug("RPC connection lost with requests in flight", "to", c.entry.target.Address, "calls", len(calls), "error", err)
	}
}

// receive handles a frame from the server.
func (c *clientConn) receive(f frame) error {
	if f.kind == kindGoAway {
		return c.goAway()
	}
	if f.kind < kindReply || f.kind > kindRefuse || f.call == 0 {
		return errFrame
	}
	if f.more {
		c.fragments.Add(1)
	}
	last := f.kind != kindItem && (f.kind != kindReply || !f.more)
	c.mu.Lock()
	pending, issued := c.calls[f.call], f.call <= c.lastID
	if last {
		c.removeLocked(f.call)
		c.link.yield = c.concurrency.sequential()
	}
	c.mu.Unlock()
	if pending == nil {
		if issued {
			return nil // a late frame of a canceled call
		}
		return errFrame
	}
	var err error
	if pending.stream != nil {
		err = pending.stream.receive(f)
	} else {
		err = c.receiveReply(f, pending)
	}
	if err != nil && last {
		pending.connLost(err)
	}
	return err
}

// goAway stops new calls on this connection and tells the server. Calls in flight continue, and the first tick without any closes
// the connection.
func (c *clientConn) goAway() error {
	c.pool.retire(c.entry)
	c.mu.Lock()
	c.err = errConnUnusable
	c.mu.Unlock()
	return c.link.queue.goAway()
}

// retire calls goAway and fails all streams, which could otherwise go stale.
func (c *clientConn) retire() {
	if err := c.goAway(); err != nil {
		c.link.fail(err)
		return
	}
	streams := map[uint64]*Stream{}
	c.mu.Lock()
	for id, pending := range c.calls {
		if pending.stream != nil {
			streams[id] = pending.stream
		}
	}
	c.mu.Unlock()
	for id, s := range streams {
		if c.cancel(id) {
			s.connLost(errNodeLeft)
		}
	}
}

// receiveReply handles a frame of a unary call.
func (c *clientConn) receiveReply(f frame, pending *pendingCall) error {
	switch f.kind {
	case kindReply:
		switch {
		case pending.parts.length+len(f.payload) > c.pool.config.MaxReply:
			if !f.more || c.cancel(f.call) {
				pending.finish(&Error{Limited, msgReplyTooLarge})
			}
		case f.more:
			pending.parts.add(f.payload)
		default:
			pending.reply = pending.parts.complete(nil, f.payload)
			pending.finish(nil)
		}
		return nil
	case kindError, kindRefuse:
		err, protocolErr := c.decodeFailure(f)
		if protocolErr == nil {
			pending.finish(err)
		}
		return protocolErr
	default:
		return errFrame
	}
}

// decodeFailure returns the call's error from an error or refuse frame, or protocolErr if the frame is malformed.
func (c *clientConn) decodeFailure(f frame) (callErr, protocolErr error) {
	if f.kind == kindRefuse {
		return &ConnError{Target: c.entry.target, Err: errRefused}, nil
	}
	return decodeWireError(f.payload, c.pool.config.Sentinels)
}

// finish wakes the caller with the call's result.
func (p *pendingCall) finish(err error) {
	p.err = err
	p.done <- struct{}{}
}

// connLost wakes the caller with the connection's error.
func (p *pendingCall) connLost(err error) {
	if p.stream != nil {
		p.stream.connLost(err)
		return
	}
	p.connErr = err
	p.done <- struct{}{}
}
