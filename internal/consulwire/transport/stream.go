package transport

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/consulwire"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/top"
)

// bootstrapMethods may be called without a client certificate.
var bootstrapMethods = map[string]bool{"AutoEncrypt.Sign": true, "AutoConfig.InitialConfiguration": true}

// header precedes each request and reply. Only replies have an Error.
type header struct {
	Error         string
	Seq           uint64
	ServiceMethod string
}

// A stream carries one RPC at a time.
type stream struct {
	*connection
	wire      net.Conn
	reader    *bufio.Reader
	charged   int64       // bytes of the next request that count in connection.pending
	executing atomic.Bool // from the end of a request until its reply starts
}

func newStream(c *connection, wire net.Conn) *stream {
	s := &stream{connection: c, wire: wire}
	s.reader = bufio.NewReaderSize(s, 512)
	return s
}

// Read charges the bytes it reads against MaxPending.
func (s *stream) Read(p []byte) (int, error) {
	if s.charged > 0 && s.pending.Load() > int64(s.MaxPending) { // the first read passes, so that the error can name its RPC
		return 0, fmt.Errorf("unanswered requests on this connection exceed %d bytes", s.MaxPending)
	}
	n, err := s.wire.Read(p)
	s.charged += int64(n)
	s.pending.Add(int64(n))
	return n, err
}

// serveCall serves one RPC and reports whether another follows.
func (s *stream) serveCall() bool {
	if _, err := s.reader.Peek(1); err != nil {
		return false
	}
	h, args, err := s.readRequest()
	size := s.charged
	s.charged = 0
	if err != nil {
		s.pending.Add(-size)
		s.reject(h, err)
		return false
	}
	parent := s.readCtx
	if s.Methods[h.ServiceMethod].Write {
		parent = s.ctx
	}
	ctx, cancel := context.WithCancel(rpc.WithOrigin(parent, rpc.Origin{Source: s.peer.Address, Queue: s.Queue}))
	var handler sync.WaitGroup
	defer handler.Wait()
	defer cancel()
	s.executing.Store(true)
	handler.Go(func() {
		defer s.pending.Add(-size)
		s.respond(ctx, h, args)
		if s.peer.Unauthenticated {
			s.close()
		}
	})
	// Waiting for the next request also detects a closed stream, which cancels a blocking query.
	if _, err := s.reader.Peek(1); err != nil {
		return false
	}
	if s.executing.Load() { // yamux would buffer pipelined requests outside MaxPending
		s.Log.Debug("closing Consul RPC connection: request sent before the previous reply", "from", s.peer.Address)
		s.close()
		return false
	}
	return true
}

func (s *stream) readRequest() (h header, args []byte, err error) {
	limit := maxSmallMessage
	if !s.peer.Unauthenticated {
		limit = s.MaxArgs
		s.wire.SetReadDeadline(time.Now().Add(messageTimeout))
	}
	if err = readHeader(s.reader, &h); err != nil {
		return h, nil, err
	}
	if args, err = consulwire.ReadValue(s.reader, limit); err != nil {
		return h, nil, err
	}
	return h, args, s.wire.SetReadDeadline(time.Time{})
}

func readHeader(r *bufio.Reader, into any) error {
	data, err := consulwire.ReadValue(r, maxSmallMessage)
	if err != nil {
		return err
	}
	return consulwire.Decode(data, into)
}

// reject reports an unreadable request. It discards the rest, because a client reads the reply only after sending everything.
func (s *stream) reject(h header, err error) {
	s.Observe(s.ctx, "", false, time.Now(), err)
	s.sendError(h, "failed to read RPC request: "+err.Error())
	if !s.peer.Unauthenticated {
		s.wire.Close() // yamux closes only the sending side
	}
	_, _ = io.Copy(io.Discard, s.wire) // until the read deadline at most
}

func (s *stream) respond(ctx context.Context, h header, args []byte) {
	start, name := time.Now(), h.ServiceMethod
	method, known := s.Methods[name]
	if !known {
		name = ""
	}
	trace := s.Meter.Start(ctx, s.peer.Address, s.peer.Address)
	trace.AddBytes(len(args))
	var reply []byte
	err := s.beginCall()
	if err == nil {
		defer s.endCall()
		var grant *fairqueue.Grant
		reply, grant, err = s.execute(trace, h, args)
		defer grant.Release()
	}
	if !trace.Described() { // it was refused, or needed no RPC or query
		trace.Describe(cmp.Or(name, top.Unknown), consulwire.TokenOf(args), method.Write, top.Subject{})
	}
	trace.AddBytes(len(reply))
	trace.End()
	s.Observe(ctx, name, method.Write, start, err)
	s.executing.Store(false)
	switch {
	case !method.Write && ctx.Err() != nil:
		s.sendError(h, errDraining.Error())
	case err != nil:
		s.sendError(h, errorText(err, method.Write))
	default:
		s.send(reply)
	}
}

// execute runs an RPC and returns the encoded header and reply. The caller must release the grant once they are sent.
func (c *connection) execute(ctx context.Context, h header, args []byte) (encoded []byte, grant *fairqueue.Grant, err error) {
	name := h.ServiceMethod
	defer c.recoverPanic(name, &err)
	if c.peer.Unauthenticated && !bootstrapMethods[name] {
		return nil, nil, errNoCertificate
	}
	if c.peer.Gateway && bootstrapMethods[name] {
		return nil, nil, rpc.ErrThroughGateway
	}
	method, ok := c.Methods[name]
	if !ok {
		return nil, nil, rpc.Errorf(rpc.NotImplemented, "rpc: can't find method %.100s: Lictor does not support it", name)
	}
	if err := c.RateLimit(c.peer, name, method.Write); err != nil {
		return nil, nil, err
	}
	reply, err := method.Serve(ctx, c.Adapter, args)
	if err != nil {
		return nil, nil, err
	}
	h = header{Seq: h.Seq, ServiceMethod: name}
	if method.Exempt {
		encoded, err = consulwire.Encode(h, reply)
		return encoded, nil, err
	}
	return consulwire.EncodeReply(ctx, args, h, reply)
}

// recoverPanic, when deferred, turns a panic into an error.
func (c *connection) recoverPanic(method string, err *error) {
	if cause := recover(); cause != nil {
		c.Log.Error("panic in Consul RPC handler", "method", method, "panic", cause, "stack", string(debug.Stack()))
		*err = fmt.Errorf("internal error in %s; see the server's log", method)
	}
}

func (s *stream) sendError(h header, text string) {
	h.Error = text
	reply, _ := consulwire.Encode(h, struct{}{}) // these types always encode
	s.send(reply)
}

func (s *stream) send(reply []byte) {
	s.wire.SetWriteDeadline(time.Now().Add(messageTimeout))
	if _, err := s.wire.Write(reply); err != nil {
		s.wire.Close()
	}
}
