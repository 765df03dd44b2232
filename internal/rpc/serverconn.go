package rpc

import (
	"encoding/binary"
	"errors"
	"io"
	"math/bits"
	"net"
	"slices"
	"sync"
	"time"
)

// Error messages for requests that exceed a limit.
const (
	msgArgsTooLarge    = "RPC request is too large: raise limits.kv_max_value_size or limits.txn_max_req_len on the servers"
	msgPendingTooLarge = "pending RPC requests from this node exceed the total size limit"
	msgTooManyCalls    = "too many concurrent RPCs from this node"
)

// A serverConn is the server end of a multiplexed connection.
type serverConn struct {
	server     *Server
	conn       net.Conn
	peer       Peer
	link       *link
	clientName string // set by the handshake; apart from peer, which other goroutines read

	mu           sync.Mutex // guards the fields below
	calls        map[uint64]*serverCall
	streams      int // how many of calls are streams
	concurrency  concurrencyTracker
	pendingBytes int            // total argument bytes of calls
	stopping     bool           // new calls are refused
	clientDone   bool           // the client will send no more requests
	drained      chan struct{}  // closed once clientDone is set and only streams remain; nil unless drain is waiting
	running      sync.WaitGroup // handlers; none is added once stopping is set
}

func newServerConn(s *Server, conn net.Conn) *serverConn {
	c := &serverConn{server: s, conn: conn, peer: PeerOf(conn), calls: map[uint64]*serverCall{}}
	c.link = newLink(conn, newFrameReader(conn), newSendQueue(conn, s.buffers), s.config.Keepalive, c)
	return c
}

// run serves the connection until it is closed and all its handlers have returned.
func (c *serverConn) run() {
	if err := serverHandshake(c.conn, c.link.frames, c.server.config.Handshake, &c.clientName); err != nil {
		c.link.fail(err)
		return
	}
	defer c.joinTickGroup()()
	c.link.run(c.link.shared.First(c.link.interval)) // The hello counts as data, so an early first tick takes no time from the peer.
	c.running.Wait()
}

// tickGroupSize limits the connections whose keepalives share a wake-up, because a request may have to wait for their pings.
const tickGroupSize = 16

// joinTickGroup aligns the keepalives with the first group that has room. Groups tick at 0, 1/2, 1/4, 3/4, 1/8 and so on of the interval.
func (c *serverConn) joinTickGroup() (leave func()) {
	s := c.server
	s.mu.Lock()
	defer s.mu.Unlock()
	group := slices.IndexFunc(s.tickGroups, func(size int) bool { return size < tickGroupSize })
	if group < 0 {
		group, s.tickGroups = len(s.tickGroups), append(s.tickGroups, 0)
	}
	s.tickGroups[group]++
	c.link.shared = s.config.Tick.Shifted(c.link.interval * time.Duration(bits.Reverse16(uint16(group))) >> 16)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.tickGroups[group]--
	}
}

// serverHandshake exchanges hello frames with the client, and stores the name and version that it reports.
func serverHandshake(conn net.Conn, frames *frameReader, timeout time.Duration, clientName *string) error {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	f, err := frames.next()
	if err != nil {
		return err
	}
	if _, err := conn.Write(hello("")); err != nil { // Reply to an incompatible client too, so that it can report the versions.
		return err
	}
	if err := checkHello(f); err != nil {
		return err
	}
	*clientName = clientNameOf(f)
	return conn.SetDeadline(time.Time{})
}

func (c *serverConn) tick() (busy bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.calls) > 0, nil
}

// onClose cancels all calls.
func (c *serverConn) onClose(err error) {
	if !errors.Is(err, io.EOF) && !errors.Is(err, errStopped) {
		c.server.config.Log.Debug("inbound RPC connection lost", "from", c.conn.RemoteAddr(), "error", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopping, c.clientDone = true, true
	for id, call := range c.calls {
		c.abandonLocked(id, call)
	}
	c.checkDrainedLocked()
}

// abandonLocked cancels a call whose client no longer wants the response.
func (c *serverConn) abandonLocked(id uint64, call *serverCall) {
	call.abandoned = true
	call.cancel()
	if !call.started {
		c.removeLocked(id, call)
	}
}

// removeLocked removes a call and releases its context and its share of the limits.
func (c *serverConn) removeLocked(id uint64, call *serverCall) {
	call.cancel()
	c.pendingBytes -= call.size
	delete(c.calls, id)
	if call.stream != nil {
		c.streams--
	}
	c.checkDrainedLocked()
}

// checkDrainedLocked completes a drain if no unary call is in flight and none can arrive.
func (c *serverConn) checkDrainedLocked() {
	if c.drained != nil && c.clientDone && len(c.calls) == c.streams {
		close(c.drained)
		c.drained = nil
	}
}

func (c *serverConn) remotePeer() Peer { return c.peer }

func (c *serverConn) drain() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.drained != nil {
		return c.drained
	}
	c.stopping = true
	for id, call := range c.calls {
		if !call.started {
			c.removeLocked(id, call)
			c.refuse(id)
		}
	}
	drained := make(chan struct{})
	c.drained = drained
	c.checkDrainedLocked()
	_ = c.link.queue.sendControl(kindGoAway, 0, nil) // The link detects a closed or stalled connection by itself.
	return drained
}

func (c *serverConn) cancel() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopping = true
	for id, call := range c.calls {
		call.stopped = true
		call.cancel()
		if !call.started {
			c.removeLocked(id, call)
			c.refuse(id)
		}
	}
}

// refuse tells the client that a call was not executed. The link detects a closed or stalled connection by itself.
func (c *serverConn) refuse(id uint64) { _ = c.link.queue.sendControl(kindRefuse, id, nil) }

func (c *serverConn) shutdown() {
	c.running.Wait()
	c.link.shutdown(errStopped)
}

// receive handles a frame from the client.
func (c *serverConn) receive(f frame) error {
	switch f.kind {
	case kindCall, kindStream:
		return c.receiveRequest(f)
	case kindArgs:
		return c.receiveArgs(f)
	case kindCancel:
		c.mu.Lock()
		call := c.calls[f.call]
		if call != nil {
			c.abandonLocked(f.call, call)
		}
		c.mu.Unlock()
		c.link.queue.drop(f.call)
		return nil
	case kindCredit:
		return c.receiveCredit(f)
	case kindGoAway:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.clientDone = true
		c.checkDrainedLocked()
		return nil
	default:
		return errFrame
	}
}

// receiveRequest handles the first frame of a call.
func (c *serverConn) receiveRequest(f frame) error {
	h, args, err := parseRequestHeader(f.payload)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.calls[f.call] != nil:
		return errFrame
	case c.stopping:
		return c.link.queue.sendControl(kindRefuse, f.call, nil)
	case c.inFlight(f.kind == kindStream) >= c.server.config.MaxCalls:
		return c.reject(f.call, msgTooManyCalls)
	}
	call := newServerCall(c, f.call, &h)
	c.calls[f.call] = call
	if f.kind == kindStream {
		call.stream = &sendWindow{credit: int64(h.window)}
		c.streams++
	} else {
		c.link.yield = c.concurrency.observe(len(c.calls) - c.streams)
	}
	return c.addArgsLocked(call, args, f.more)
}

// inFlight counts the streams or the other calls. They have separate limits, so that subscriptions cannot block writes.
// The caller holds mu.
func (c *serverConn) inFlight(streams bool) int {
	if streams {
		return c.streams
	}
	return len(c.calls) - c.streams
}

// receiveArgs handles a continuation frame of a call's arguments.
func (c *serverConn) receiveArgs(f frame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	call := c.calls[f.call]
	switch {
	case call == nil:
		return nil // The call was refused or canceled.
	case call.started:
		return errFrame
	}
	return c.addArgsLocked(call, f.payload, f.more)
}

// addArgsLocked appends to a call's arguments and starts the handler when they are complete.
func (c *serverConn) addArgsLocked(call *serverCall, args []byte, more bool) error {
	switch {
	case call.size+len(args) > c.server.config.MaxArgs:
		c.removeLocked(call.id, call)
		return c.reject(call.id, msgArgsTooLarge)
	case c.pendingBytes+len(args) > c.server.config.MaxPending:
		c.removeLocked(call.id, call)
		return c.reject(call.id, msgPendingTooLarge)
	}
	call.size += len(args)
	c.pendingBytes += len(args)
	if more {
		call.parts.add(args)
		return nil
	}
	if call.stream == nil { // a stream would hold the buffer for long
		call.args = NewBuffer(call.size)
	}
	call.request.Args = call.parts.complete(call.args.Space(), args)
	call.started = true
	c.running.Add(1)
	c.server.workers.serve(call)
	return nil
}

// reject fails a call that exceeds a limit, without executing it.
func (c *serverConn) reject(id uint64, text string) error {
	f := wireError{code: Limited, text: text}
	return c.link.queue.sendControl(kindError, id, f.append(nil))
}

func (c *serverConn) receiveCredit(f frame) error {
	if len(f.payload) != 4 {
		return errFrame
	}
	c.mu.Lock()
	call := c.calls[f.call]
	c.mu.Unlock()
	if call == nil {
		return nil // The stream has ended.
	}
	if call.stream == nil || !call.stream.grant(binary.BigEndian.Uint32(f.payload)) {
		return errFrame
	}
	return nil
}
