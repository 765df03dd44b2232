package rpc

import (
	"context"
	"errors"
	"runtime/debug"
	"time"
)

// A serverCall is a unary call or a stream on the server.
type serverCall struct {
	ctx     callContext // the handler's context
	cancel  context.CancelFunc
	request Request
	conn    *serverConn
	id      uint64
	parts   reassembly  // the arguments, until they are complete
	args    *Buffer     // holds Request.Args; may be nil
	size    int         // argument bytes received
	stream  *sendWindow // nil for a unary call

	// conn.mu guards the fields below.
	started   bool // the arguments are complete and the handler was started
	abandoned bool // the client canceled or disconnected
	stopped   bool // the server canceled the call to shut down
}

// A callContext carries the time at which the connection's reader received the call.
type callContext struct {
	context.Context
	received time.Time
}

type callKey struct{}

// Value implements context.Context.
func (c *callContext) Value(key any) any {
	if key == (callKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// ReceivedAt returns when ctx's call arrived, or the current time outside a call. It follows the order in which the calls of a
// connection were sent, whereas their handlers run in any order.
func ReceivedAt(ctx context.Context) time.Time {
	if c, ok := ctx.Value(callKey{}).(*callContext); ok {
		return c.received
	}
	return time.Now()
}

// newServerCall starts the call's timeout. serverConn.removeLocked releases it.
func newServerCall(c *serverConn, id uint64, h *requestHeader) *serverCall {
	h.Source = sourceOr(h.Source, c.peer.Address)
	call := &serverCall{conn: c, id: id, request: Request{Header: h.Header, Method: h.method, Peer: c.peer}}
	call.request.Peer.ClientName = c.clientName
	call.ctx.received = time.Now()
	if h.timeout > 0 {
		call.ctx.Context, call.cancel = context.WithTimeout(context.Background(), h.timeout)
	} else {
		call.ctx.Context, call.cancel = context.WithCancel(context.Background())
	}
	return call
}

// serve runs the handler and sends its response.
func (call *serverCall) serve() {
	defer call.conn.running.Done()
	reply, err := call.handle()
	defer call.request.Grant.Release()
	defer call.request.Reply.Release()
	defer call.args.Release()
	c := call.conn
	c.mu.Lock()
	wanted := !call.abandoned && !(call.stopped && errors.Is(err, context.Canceled))
	sequential := call.stream == nil && len(c.calls)-c.streams == 1 && c.concurrency.sequential()
	c.mu.Unlock()
	call.cancel()
	switch {
	case errors.As(err, new(notExecutedError)):
		c.refuse(call.id)
	case wanted:
		call.respond(reply, err, sequential)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(call.id, call)
}

// handle runs the handler. A panic fails the call, not the server.
func (call *serverCall) handle() (reply []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			call.conn.server.config.Log.Error("panic in RPC handler", "method", call.request.Method, "panic", p, "stack", string(debug.Stack()))
			err = &Error{Internal, "internal error"}
		}
	}()
	handler := call.conn.server.config.Handler
	if call.stream != nil {
		return nil, handler.Stream(&call.ctx, &call.request, call.send)
	}
	return handler.Call(&call.ctx, &call.request)
}

// respond sends the call's final frame. It blocks until the send queue has copied the response or is closed, so the limit on calls
// also limits unsent responses.
func (call *serverCall) respond(reply []byte, err error, sequential bool) {
	f := frame{kind: kindReply, call: call.id, payload: reply}
	switch {
	case err != nil:
		e := newWireError(err)
		f.kind, f.payload = kindError, e.append(nil)
	case call.stream != nil:
		f.kind = kindEnd
	}
	// call.ctx is already canceled. The only possible error is a closed connection.
	_ = call.conn.link.queue.sendMessage(context.Background(), f, sequential)
}

// send sends one stream message, blocking for credit and for the send queue.
func (call *serverCall) send(message []byte) error {
	if err := call.stream.acquire(&call.ctx, cost(message)); err != nil {
		return err
	}
	err := call.conn.link.queue.sendMessage(&call.ctx, frame{kind: kindItem, call: call.id, payload: message}, false)
	if ctxErr := call.ctx.Err(); ctxErr != nil {
		return ctxErr
	}
	return err
}
