package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"lictor/internal/foundation/retry"
)

// A Stream is the client end of a server stream. It buffers unread messages up to PoolConfig.Window, and then the server blocks.
// The caller must read it to the end or close it.
type Stream struct {
	conn    *clientConn
	id      uint64
	receipt receipt
	stop    func() bool   // detaches the stream from its context
	arrived chan struct{} // capacity 1; signaled when a message or the end arrives

	mu       sync.Mutex // guards the fields below
	queue    [][]byte
	parts    reassembly // fragments of the next message
	partial  bool       // a message is partly received
	credit   int64      // the server's remaining credit
	consumed int64      // bytes read by the caller and not yet returned as credit
	err      error      // returned by Next once queue is empty
	connErr  error      // the connection's error, from which pop derives err
}

// stream opens a stream. It returns errConnUnusable if the request must go over another connection.
func (c *clientConn) stream(ctx context.Context, h *requestHeader, args []byte) (*Stream, error) {
	if err := h.setTimeout(ctx); err != nil {
		return nil, err
	}
	s := &Stream{conn: c, arrived: make(chan struct{}, 1), credit: int64(h.window)}
	var err error
	if s.id, _, err = c.register(&pendingCall{stream: s}); err != nil {
		return nil, err
	}
	s.receipt, err = c.link.queue.sendRequest(ctx, frame{kind: kindStream, call: s.id, payload: args}, h, false)
	if errors.Is(err, errConnUnusable) && c.unregister(s.id) {
		return nil, errConnUnusable
	}
	if err != nil && ctx.Err() != nil {
		c.cancel(s.id)
		return nil, ctx.Err()
	}
	s.stop = context.AfterFunc(ctx, func() { s.abandon(ctx.Err()) })
	return s, nil
}

// Next blocks until the next message arrives. The caller owns the message. After the last one, Next returns io.EOF if the stream is
// complete, and otherwise the handler's error, a *ConnError or the error of the stream's context. If ctx is done first, Next
// returns ctx.Err() and the stream continues. It must not be called concurrently.
func (s *Stream) Next(ctx context.Context) ([]byte, error) {
	for {
		message, ok, err := s.pop()
		if err != nil {
			s.stop()
			return nil, err
		}
		if ok {
			return message, nil
		}
		select {
		case <-s.arrived:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// pop removes the next buffered message, if any, and returns credit to the server after every half window.
func (s *Stream) pop() (message []byte, ok bool, err error) {
	s.mu.Lock()
	if len(s.queue) == 0 {
		defer s.mu.Unlock()
		if s.err == nil && s.connErr != nil {
			s.err = &ConnError{Target: s.conn.entry.target, Sent: s.conn.link.queue.wasSent(s.receipt), Err: s.connErr}
		}
		return nil, false, s.err
	}
	message, s.queue[0], s.queue = s.queue[0], nil, s.queue[1:]
	s.consumed += cost(message)
	var credit int64
	if s.consumed >= int64(s.conn.pool.config.Window)/2 && s.err == nil && s.connErr == nil {
		credit, s.consumed = s.consumed, 0
		s.credit += credit
	}
	s.mu.Unlock()
	if credit > 0 {
		if err := s.conn.link.queue.sendControl(kindCredit, s.id, binary.BigEndian.AppendUint32(nil, uint32(credit))); err != nil {
			s.conn.link.fail(err)
		}
	}
	return message, true, nil
}

// Close cancels the stream on the server and discards unread messages.
func (s *Stream) Close() {
	s.stop()
	s.abandon(fmt.Errorf("the stream is closed: %w", net.ErrClosed))
}

// abandon ends the stream from the client side. If it discards messages, err replaces the server's result, so that a truncated
// stream never looks complete.
func (s *Stream) abandon(err error) {
	s.mu.Lock()
	ended := s.err != nil || s.connErr != nil
	if !ended || len(s.queue) > 0 {
		s.err = err
	}
	s.queue, s.parts = nil, reassembly{}
	s.notify()
	s.mu.Unlock()
	if !ended {
		s.conn.cancel(s.id)
	}
}

// end records the server's result, unless the stream has already ended.
func (s *Stream) end(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
	}
	s.parts = reassembly{}
	s.notify()
}

func (s *Stream) connLost(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.connErr = err
	}
	s.notify()
}

func (s *Stream) notify() { retry.Wake(s.arrived) }

// receive handles a frame of the stream on the reader goroutine.
func (s *Stream) receive(f frame) error {
	switch f.kind {
	case kindItem:
		tooLarge, err := s.receiveItem(f)
		if tooLarge {
			s.conn.cancel(s.id) // This can close the connection, so it runs without mu.
		}
		return err
	case kindEnd:
		s.end(io.EOF)
		return nil
	case kindError, kindRefuse:
		err, protocolErr := s.conn.decodeFailure(f)
		if protocolErr == nil {
			s.end(err)
		}
		return protocolErr
	default:
		return errFrame
	}
}

// receiveItem handles a message or a fragment of one. It ends the stream if the message exceeds PoolConfig.MaxReply.
func (s *Stream) receiveItem(f frame) (tooLarge bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return false, nil
	}
	if !s.partial && s.credit <= 0 {
		return false, errFrame // sent without credit
	}
	if s.parts.length+len(f.payload) > s.conn.pool.config.MaxReply {
		s.err, s.parts = &Error{Limited, msgReplyTooLarge}, reassembly{}
		s.notify()
		return true, nil
	}
	if s.partial = f.more; f.more {
		s.parts.add(f.payload)
		return false, nil
	}
	message := s.parts.complete(nil, f.payload)
	s.credit -= cost(message)
	s.queue = append(s.queue, message)
	s.notify()
	return false, nil
}
