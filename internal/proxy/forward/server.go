// Package forward is the HTTP data path of the built-in proxy. A Server reads requests, a Handler decides where each one
// goes, and Exchange.Forward sends it over a Pool of connections and copies the response.
//
// Every message is parsed by net/http and serialized again, so both sides always agree on where a request ends.
// http.Transport is not used: it resends requests by itself, and its HTTP/1.1 client needs two goroutines per connection.
package forward

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/proxy/h2conn"
	"lictor/internal/proxy/relay"
)

const (
	maxHeaderBytes = 1 << 20
	// clientIdleTimeout closes a client's connection that has no request.
	clientIdleTimeout = time.Hour
	// maxDrainGrace is how long idle connections stay open during a drain.
	maxDrainGrace = time.Second
	// streamWindow is less than the calling proxy keeps of a body, so it can resend any request that crosses a GOAWAY.
	streamWindow = keptForRetry - 2*len(copyBuffer{})
	maxStreams   = 1024
)

// The streams of an HTTP/2 connection share its window, which covers all of them so that stalled streams do not block the others.
var http2Settings = &http.HTTP2Config{
	MaxConcurrentStreams: maxStreams, MaxReceiveBufferPerStream: streamWindow, MaxReceiveBufferPerConnection: maxStreams * streamWindow,
	MaxReadFrameSize: 64 << 10, // net/http keeps a buffer of this size for each connection, and a calling proxy for each upload
}

// http2Budget limits the unread data of all HTTP/2 streams of the process.
var http2Budget = h2conn.NewBudget(32<<20, streamWindow)

// A Handler serves the requests of one connection.
type Handler interface {
	// Begin describes the connection in x.Record. It is called for every request, valid or not.
	Begin(x *Exchange)
	// Serve calls x.Forward or x.Redirect, or returns why it does not. The server responds to the error.
	Serve(x *Exchange) error
	// End is called once x.Record is complete.
	End(x *Exchange, err error)
	// OtherProtocol returns nil if the client must speak HTTP. Otherwise it may also use CONNECT and upgrades other than WebSocket.
	OtherProtocol() Relay
	// Closed is called once, when the connection has closed. The error is nil if the client spoke HTTP.
	Closed(err error)
}

// A Server reads HTTP/1.x and HTTP/2 requests from connections that are already accepted and authenticated.
type Server struct {
	ctx       context.Context
	http      http.Server
	queue     connQueue
	draining  atomic.Bool
	keptBytes *atomic.Int64 // of the request bodies that can be resent
}

type connKey struct{}

// NewServer starts a server. The end of ctx aborts all requests and WebSockets.
func NewServer(ctx context.Context, log *slog.Logger) *Server {
	s := &Server{ctx: ctx, keptBytes: new(atomic.Int64), queue: connQueue{conns: make(chan net.Conn), closed: make(chan struct{})}}
	s.http = http.Server{
		Handler:     http.HandlerFunc(s.serveHTTP),
		BaseContext: func(net.Listener) context.Context { return ctx },
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
		ErrorLog:    slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		Protocols:   new(http.Protocols),
		HTTP2:       http2Settings,

		MaxHeaderBytes:               maxHeaderBytes,
		IdleTimeout:                  clientIdleTimeout,
		ReadHeaderTimeout:            clientIdleTimeout,
		DisableGeneralOptionsHandler: true,
	}
	s.http.Protocols.SetHTTP1(true)
	s.http.Protocols.SetUnencryptedHTTP2(true)
	go s.http.Serve(&s.queue)
	return s
}

// ShareLimits makes s count its buffered bytes towards the limits of other. Call it before Serve.
func (s *Server) ShareLimits(other *Server) { s.keptBytes = other.keptBytes }

// Serve takes over a connection and returns at once. The connection must support CloseWrite.
func (s *Server) Serve(conn net.Conn, h Handler) {
	detecting := &detectingConn{Wrapper: relay.Wrapper{Conn: conn}, handler: h}
	c := &clientConn{Wrapper: relay.Wrapper{Conn: http2Budget.Accept(detecting)}, detecting: detecting, handler: h, ctx: s.ctx,
		fromProxy: peerOf(conn) == markingPeer}
	detecting.decided = c.fromProxy // on a relayed connection, the application could mark its responses
	select {
	case s.queue.conns <- c:
	case <-s.queue.closed:
		c.Close()
	}
}

// Drain asks clients to close their connections, and returns when they have or ctx ends. Closing an idle connection can
// lose a request that is on its way, so busy clients first get time to see "Connection: close" or GOAWAY.
func (s *Server) Drain(ctx context.Context, timeout time.Duration) {
	s.draining.Store(true)
	select {
	case <-time.After(min(maxDrainGrace, timeout/2)):
		s.http.Shutdown(ctx)
	case <-ctx.Done():
	}
}

// Close closes all connections except those of WebSockets.
func (s *Server) Close() {
	s.queue.Close()
	s.http.Close()
}

func (s *Server) serveHTTP(w http.ResponseWriter, r *http.Request) {
	conn := r.Context().Value(connKey{}).(*clientConn)
	conn.spokeHTTP.Store(true)
	conn.resetOnClose.Store(!r.ProtoAtLeast(1, 1))
	x := newExchange(s, w, r)
	x.handler, x.fromProxy = conn.handler, conn.fromProxy
	conn.handler.Begin(x)
	err := x.readRequest()
	if err == nil {
		err = conn.handler.Serve(x)
	}
	complete := err == nil || x.fail(err)
	x.finish()
	conn.handler.End(x, err)
	if complete {
		conn.resetOnClose.Store(false)
		conn.lingerOnClose.Store(x.unread)
		return
	}
	// A truncated response must not look complete.
	switch {
	case r.ProtoMajor == 2:
		panic(http.ErrAbortHandler)
	case r.ProtoMinor == 0: // its end is the end of the connection
		relay.Reset(conn)
	default:
		relay.Socket(conn).Close() // after a panic, net/http would wait for the rest of the request
	}
}

// A connQueue is the listener through which an http.Server receives connections.
type connQueue struct {
	conns   chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

// Accept returns the next connection.
func (q *connQueue) Accept() (net.Conn, error) {
	select {
	case conn := <-q.conns:
		return conn, nil
	case <-q.closed:
		return nil, net.ErrClosed
	}
}

// Close makes Accept fail.
func (q *connQueue) Close() error {
	q.closing.Do(func() { close(q.closed) })
	return nil
}

// Addr returns a placeholder.
func (q *connQueue) Addr() net.Addr { return &net.TCPAddr{} }
