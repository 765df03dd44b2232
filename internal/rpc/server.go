package rpc

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/retry"
)

// A Request is an incoming RPC.
type Request struct {
	Header
	Method string
	Args   []byte // valid until the handler returns, as are the bytes that a decoded value borrows from it
	Peer   Peer   // the caller
	// Grant and Reply may be set by Handler.Call. They are released once the response is sent or dropped.
	Grant *fairqueue.Grant
	Reply *Buffer
}

// A Handler serves RPCs concurrently. The context ends at the caller's deadline, on cancellation and when the connection breaks,
// and the handler must then return. The caller receives an error's code and text.
type Handler interface {
	// Call serves a unary RPC. The returned slice may be shared between responses, and must never be modified unless it is in Request.Reply.
	Call(ctx context.Context, r *Request) ([]byte, error)
	// Stream serves a server stream. send blocks while the stream has no credit and fails once ctx is done. It must not be called
	// concurrently. A message may be reused after send returns.
	Stream(ctx context.Context, r *Request, send func(message []byte) error) error
	// Transfer serves a bulk transfer on its own connection. body returns io.EOF only if it is complete.
	Transfer(ctx context.Context, r *Request, body io.Reader, reply io.Writer) error
}

// ServerConfig configures a Server. Zero values select the defaults.
type ServerConfig struct {
	Calls, Bulk net.Listener // from Mux.Protocol for ProtocolCalls and ProtocolBulk; optional; Stop closes them
	Handler     Handler
	Log         *slog.Logger
	Handshake   time.Duration // timeout for the hello exchange; default 5 s
	Keepalive   time.Duration // interval between pings on a silent connection with calls in flight; default 2 s
	Tick        retry.Tick    // aligns the keepalives, in groups; without it, each connection ticks on its own
	MaxCalls    int           // concurrent calls per connection, and separately streams; default 16384
	MaxArgs     int           // argument bytes per call; default 16 MiB
	MaxPending  int           // argument bytes of all calls in flight per connection; default 64 MiB
}

// Defaults of ServerConfig.
const (
	defaultKeepalive  = 2 * time.Second
	DefaultMaxCalls   = 16 << 10
	defaultMaxArgs    = 16 << 20
	DefaultMaxPending = 64 << 20
)

// A Server serves RPCs, streams and transfers.
type Server struct {
	config  ServerConfig
	buffers *sync.Pool
	stopped chan struct{}
	running sync.WaitGroup // listeners, connections and workers
	workers workerPool

	mu         sync.Mutex // guards the fields below and the closing of stopped
	conns      map[servedConn]bool
	draining   bool  // new connections are closed
	tickGroups []int // the number of connections in each; see joinTickGroup
}

// A servedConn is a serverConn or a serverTransfer.
type servedConn interface {
	run()
	remotePeer() Peer
	// drain refuses new calls and asks the client to send no more. The returned channel is closed once the client has confirmed and
	// all unary calls are complete.
	drain() <-chan struct{}
	// cancel cancels the calls in flight and refuses new ones.
	cancel()
	// shutdown waits for the handlers and closes the connection.
	shutdown()
}

// NewServer returns a Server that accepts no connections until Serve is called.
func NewServer(c ServerConfig) *Server {
	c.Log = orDiscard(c.Log)
	setDefault(&c.Handshake, defaultHandshake)
	setDefault(&c.Keepalive, defaultKeepalive)
	setDefault(&c.MaxCalls, DefaultMaxCalls)
	setDefault(&c.MaxArgs, defaultMaxArgs)
	setDefault(&c.MaxPending, max(DefaultMaxPending, c.MaxArgs))
	s := &Server{config: c, buffers: newBuffers(), stopped: make(chan struct{}), conns: map[servedConn]bool{}}
	s.workers = workerPool{calls: make(chan *serverCall), stopped: s.stopped, running: &s.running}
	return s
}

// setDefault sets *value to fallback unless it is positive.
func setDefault[T int | time.Duration](value *T, fallback T) {
	if *value <= 0 {
		*value = fallback
	}
}

func orDiscard(log *slog.Logger) *slog.Logger {
	if log == nil {
		return slog.New(slog.DiscardHandler)
	}
	return log
}

// Serve accepts connections in the background until Stop.
func (s *Server) Serve() {
	s.listen(s.config.Calls, func(conn net.Conn) servedConn { return newServerConn(s, conn) })
	s.listen(s.config.Bulk, func(conn net.Conn) servedConn { return newServerTransfer(s, conn) })
}

func (s *Server) listen(l net.Listener, newConn func(net.Conn) servedConn) {
	if l == nil {
		return
	}
	s.running.Add(1)
	go func() {
		defer s.running.Done()
		accept(l, s.config.Log, s.stopped, func(conn net.Conn) { s.serveConn(conn, newConn) })
	}()
}

// serveConn serves a new connection. A draining or stopped server closes it before the handshake instead: a request sent on it
// could cross the shutdown, and its caller could not tell that it is safe to retry.
func (s *Server) serveConn(conn net.Conn, newConn func(net.Conn) servedConn) {
	s.mu.Lock()
	if s.draining {
		s.mu.Unlock()
		conn.Close()
		return
	}
	defer s.mu.Unlock()
	c := newConn(conn)
	s.conns[c] = true
	s.running.Add(1)
	go func() {
		defer s.running.Done()
		c.run()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.conns, c)
	}()
}

// Drain refuses new calls, so that their callers can safely retry, and blocks until the calls in flight are complete or ctx is
// done. Streams and transfers continue. It may be called once, before Stop.
func (s *Server) Drain(ctx context.Context) {
	s.mu.Lock()
	s.draining = true
	s.mu.Unlock()
	s.drain(ctx, func(Peer) bool { return true })
}

// drain drains and returns the connections whose peer matches.
func (s *Server) drain(ctx context.Context, match func(Peer) bool) (drained []servedConn) {
	var pending []<-chan struct{}
	s.mu.Lock()
	for c := range s.conns {
		if match(c.remotePeer()) {
			drained, pending = append(drained, c), append(pending, c.drain())
		}
	}
	s.mu.Unlock()
	for _, done := range pending {
		select {
		case <-done:
		case <-ctx.Done():
			return drained
		}
	}
	return drained
}

// Disconnect closes the connections whose peer matches, and blocks until they are closed. Calls in flight complete unless ctx is
// done first. Streams and transfers are canceled.
func (s *Server) Disconnect(ctx context.Context, match func(Peer) bool) {
	conns := s.drain(ctx, match)
	for _, c := range conns {
		c.cancel()
	}
	for _, c := range conns {
		c.shutdown()
	}
}

// Stop cancels all calls, waits for their handlers, flushes their responses and closes the connections. Calls that arrive in the
// meantime are refused, so that their callers can safely retry.
func (s *Server) Stop() {
	s.mu.Lock()
	s.draining = true
	select {
	case <-s.stopped:
	default:
		close(s.stopped)
	}
	var conns []servedConn
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	for _, l := range []net.Listener{s.config.Calls, s.config.Bulk} {
		if l != nil {
			l.Close()
		}
	}
	for _, c := range conns {
		c.cancel()
	}
	for _, c := range conns {
		c.shutdown()
	}
	s.running.Wait()
}
