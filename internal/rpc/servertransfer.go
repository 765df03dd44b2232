package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime/debug"
	"time"
)

// A serverTransfer is the server end of a bulk connection.
type serverTransfer struct {
	server     *Server
	peer       Peer
	clientName string // see serverConn
	bulk       *bulkConn
	ctx        context.Context
	cancelCtx  context.CancelFunc
	done       chan struct{} // closed when run has returned
}

func newServerTransfer(s *Server, conn net.Conn) *serverTransfer {
	c := &serverTransfer{server: s, peer: PeerOf(conn), bulk: newBulkConn(conn, newFrameReader(conn), s.config.Keepalive), done: make(chan struct{})}
	c.ctx, c.cancelCtx = context.WithCancel(context.Background())
	return c
}

func (c *serverTransfer) remotePeer() Peer { return c.peer }

// drain returns a closed channel, because draining does not wait for transfers.
func (c *serverTransfer) drain() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}

// cancel closes the connection, which also unblocks a handler that is reading or writing.
func (c *serverTransfer) cancel() {
	c.cancelCtx()
	c.bulk.conn.Close()
}

func (c *serverTransfer) shutdown() { <-c.done }

func (c *serverTransfer) run() {
	defer close(c.done)
	defer c.bulk.close()
	defer c.cancelCtx()
	if err := c.serve(); err != nil && !errors.Is(err, io.EOF) {
		c.server.config.Log.Debug("RPC transfer ended early", "from", c.bulk.conn.RemoteAddr(), "error", err)
	}
}

func (c *serverTransfer) serve() error {
	conn := c.bulk.conn
	if err := serverHandshake(conn, c.bulk.frames, c.server.config.Handshake, &c.clientName); err != nil {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(c.server.config.Handshake)); err != nil {
		return err
	}
	h, args, callErr := c.readRequest()
	if callErr != nil && !errors.As(callErr, new(*Error)) {
		return callErr
	}
	c.bulk.startPings(c.cancel)
	body, bodyWriter := io.Pipe()
	received := make(chan error, 1)
	go func() { received <- c.receive(bodyWriter) }()
	if callErr == nil {
		callErr = c.handle(&h, args, body)
	}
	body.CloseWithError(errClosed) // Discard the rest of the body.
	if c.ctx.Err() != nil && errors.Is(callErr, context.Canceled) {
		conn.Close() // An interrupted request gets no response, even if its handler returns before cancel has closed the connection.
	}
	if err := c.sendResult(callErr); err != nil {
		conn.Close()
		<-received
		return err
	}
	// Let the client close first. Closing with unread input resets the connection, which can discard the end of the response.
	timer := time.AfterFunc(c.server.config.Handshake, func() { conn.Close() })
	defer timer.Stop()
	return <-received
}

// readRequest reads the header and arguments. It returns an *Error if the arguments are too large.
func (c *serverTransfer) readRequest() (h requestHeader, args []byte, err error) {
	f, err := c.bulk.frames.next()
	if err != nil {
		return h, nil, err
	}
	if f.kind != kindTransfer {
		return h, nil, errFrame
	}
	h, fragment, err := parseRequestHeader(f.payload)
	for err == nil {
		if len(args)+len(fragment) > c.server.config.MaxArgs {
			return h, nil, &Error{Limited, msgArgsTooLarge}
		}
		args = append(args, fragment...)
		if !f.more {
			return h, args, nil
		}
		if f, err = c.bulk.frames.next(); err == nil && f.kind != kindArgs {
			err = errFrame
		}
		fragment = f.payload
	}
	return h, nil, err
}

// receive copies the client's data frames to body until the connection closes, and then cancels the handler.
func (c *serverTransfer) receive(body *io.PipeWriter) error {
	complete := false
	for {
		f, err := c.bulk.next()
		switch {
		case err == nil && f.kind == kindItem && !complete:
			_, _ = body.Write(f.payload) // This fails once the handler has returned.
			continue
		case err == nil && f.kind == kindArgs: // the rest of a rejected request
			continue
		case err == nil && f.kind == kindEnd && !complete:
			complete = true
			body.Close()
			continue
		case err == nil:
			err = errFrame
		}
		body.CloseWithError(unexpectedEOF(err))
		c.cancel()
		return err
	}
}

func (c *serverTransfer) handle(h *requestHeader, args []byte, body io.Reader) (err error) {
	ctx := c.ctx
	if h.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, h.timeout)
		defer cancel()
	}
	defer func() {
		if p := recover(); p != nil {
			c.server.config.Log.Error("panic in RPC transfer handler", "method", h.method, "panic", p, "stack", string(debug.Stack()))
			err = &Error{Internal, "internal error"}
		}
	}()
	h.Source = sourceOr(h.Source, c.peer.Address)
	r := &Request{Header: h.Header, Method: h.method, Args: args, Peer: c.peer}
	r.Peer.ClientName = c.clientName
	return c.server.config.Handler.Transfer(ctx, r, body, c.bulk)
}

// sendResult writes the end frame, or an error frame if err is not nil.
func (c *serverTransfer) sendResult(err error) error {
	if err == nil {
		return c.bulk.send(kindEnd, false, nil)
	}
	f := newWireError(err)
	return c.bulk.send(kindError, false, f.append(nil))
}
