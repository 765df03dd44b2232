package transport

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/yamux"

	"lictor/internal/consulwire"
	"lictor/internal/consulwire/outbound"
	"lictor/internal/rpc"
)

const (
	dialTimeout = 3 * time.Second  // includes TLS and the first ping
	keepalive   = 10 * time.Second // between pings
	// maxSessionCalls limits the RPCs in flight to one server, including canceled ones whose reply is outstanding.
	maxSessionCalls = 32768
	emptyMap        = "\x80" // in MessagePack
)

var (
	errPoolStopped  = errors.New("this node is shutting down")
	errDisconnected = errors.New("remote node has left or is not responding")
)

// A DialFunc opens a connection to a Consul server for one of the rpc.ProtocolConsul values.
type DialFunc func(ctx context.Context, t rpc.Target, protocol byte) (net.Conn, error)

// A Pool calls Consul servers, over one yamux session per server. It is the counterpart of rpc.Pool, and fails in the same ways.
type Pool struct {
	// OnDial observes each attempt to open a session. It is optional, and must be set before the first call.
	OnDial func(t rpc.Target, err error)

	dial    DialFunc
	ctx     context.Context
	cancel  context.CancelCauseFunc
	running sync.WaitGroup // sessions; none is added once ctx has ended

	mu       sync.Mutex // guards sessions, and orders additions to running and session.writes before waits for them
	sessions map[rpc.Target]*session
}

// A session is one attempt to connect to a server, and the resulting connection.
type session struct {
	ctx    context.Context // ends with the connection; its cause says why
	close  context.CancelCauseFunc
	ready  chan struct{} // closed once mux is set
	mux    *yamux.Session
	calls  atomic.Int64
	writes sync.WaitGroup // callers that wait for the reply to a write
}

// NewPool returns a Pool that connects on demand. The caller must call Stop.
func NewPool(dial DialFunc) *Pool {
	p := &Pool{dial: dial, sessions: map[rpc.Target]*session{}}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	return p
}

// Stop fails all calls and closes the connections.
func (p *Pool) Stop() {
	p.mu.Lock()
	p.cancel(errPoolStopped)
	p.mu.Unlock()
	p.running.Wait()
}

// connect opens a session. It waits for a ping, so that a server which rejects this agent fails before a request is sent.
func (p *Pool) connect(ctx context.Context, t rpc.Target) (*yamux.Session, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := p.dial(ctx, t, rpc.ProtocolConsulRPC)
	if err != nil {
		return nil, err
	}
	config := yamux.DefaultConfig()
	config.LogOutput, config.KeepAliveInterval = io.Discard, keepalive
	mux, err := yamux.Client(conn, config)
	if err != nil {
		conn.Close()
		return nil, err
	}
	if err := ping(ctx, mux); err != nil {
		mux.Close()
		return nil, errors.Join(errors.New("the Consul server did not accept the connection; check tls.internal_rpc and the server's log"), err)
	}
	return mux, nil
}

func ping(ctx context.Context, mux *yamux.Session) error {
	result := make(chan error, 1)
	go func() { // yamux times out by itself
		_, err := mux.Ping()
		result <- err
	}()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// run connects, and holds the connection until it breaks or the session is closed.
func (p *Pool) run(t rpc.Target, s *session) {
	mux, err := p.connect(s.ctx, t)
	if p.OnDial != nil && s.ctx.Err() == nil {
		if err != nil { // OnDial may log, so the callers get the failure first. The session stays listed, to keep the reports in order
			s.close(err)
		}
		p.OnDial(t, err)
	}
	if err == nil {
		defer mux.Close()
		p.publish(t, s, mux)
		select {
		case <-mux.CloseChan():
		case <-s.ctx.Done():
		}
		err = yamux.ErrSessionShutdown
	}
	p.mu.Lock()
	if p.sessions[t] == s {
		delete(p.sessions, t)
	}
	p.mu.Unlock()
	s.close(err)
}

// publish wakes the callers that wait for the connection, unless the session was removed and is about to be closed.
func (p *Pool) publish(t rpc.Target, s *session, mux *yamux.Session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sessions[t] == s {
		s.mux = mux
		close(s.ready)
	}
}

// acquire returns a connected session. For a write, the caller must call its writes.Done.
func (p *Pool) acquire(ctx context.Context, t rpc.Target, write bool) (_ *session, err error) {
	p.mu.Lock()
	if p.ctx.Err() != nil {
		p.mu.Unlock()
		return nil, &rpc.ConnError{Target: t, Err: errPoolStopped}
	}
	s := p.sessions[t]
	if s == nil {
		s = &session{ready: make(chan struct{})}
		s.ctx, s.close = context.WithCancelCause(p.ctx)
		p.sessions[t] = s
		p.running.Go(func() { p.run(t, s) })
	}
	if write {
		s.writes.Add(1)
	}
	p.mu.Unlock()
	select {
	case <-s.ready:
		return s, nil
	case <-s.ctx.Done():
		err = &rpc.ConnError{Target: t, Err: context.Cause(s.ctx)}
	case <-ctx.Done():
		err = ctx.Err()
	}
	if write {
		s.writes.Done()
	}
	return nil, err
}

// Conn returns the connection to a server.
func (p *Pool) Conn(t rpc.Target) outbound.Conn { return pooledConn{p, t} }

type pooledConn struct {
	pool   *Pool
	target rpc.Target
}

// Call sends the RPC on a stream of its own. Consul cannot cancel an RPC, and a server that cannot send its reply holds it for
// ever. So a canceled call continues in the background until the reply has arrived.
func (c pooledConn) Call(ctx context.Context, method string, args []byte) ([]byte, error) {
	write := consulwire.Methods[method].Write
	s, err := c.pool.acquire(ctx, c.target, write)
	if err != nil {
		return nil, err
	}
	if write {
		defer s.writes.Done()
	}
	if s.calls.Add(1) > maxSessionCalls {
		s.calls.Add(-1)
		return nil, rpc.Errorf(rpc.Limited, "more than %d concurrent RPCs to Consul server %s", maxSessionCalls, c.target.Address)
	}
	var reply []byte
	done := make(chan error, 1)
	go func() { // ends with the reply, the session, or messageTimeout after ctx
		defer s.calls.Add(-1)
		stream, err := s.mux.OpenStream()
		if errors.Is(err, yamux.ErrStreamsExhausted) { // yamux never reuses a stream ID
			c.pool.retireSession(c.target, s)
		}
		if err != nil {
			done <- &rpc.ConnError{Target: c.target, Err: err}
			return
		}
		defer stream.Close()
		defer context.AfterFunc(ctx, func() { stream.SetDeadline(time.Now().Add(messageTimeout)) })()
		if err = ctx.Err(); err == nil {
			reply, err = roundTrip(stream, c.target, method, args)
		} else {
			// Consul closes the whole connection if a stream ends before its first request, which would fail all other calls.
			_, _ = roundTrip(stream, c.target, "Status.Ping", []byte(emptyMap))
		}
		done <- err
	}()
	select {
	case err := <-done:
		return reply, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Ping blocks until the server proves to be alive.
func (p *Pool) Ping(ctx context.Context, t rpc.Target) error {
	s, err := p.acquire(ctx, t, false)
	if err != nil {
		return err
	}
	if err := ping(ctx, s.mux); err != nil && ctx.Err() == nil {
		return &rpc.ConnError{Target: t, Err: err}
	}
	return ctx.Err()
}

// Session returns a context that ends with the connection to a server. It connects if necessary.
func (p *Pool) Session(ctx context.Context, t rpc.Target) (context.Context, error) {
	s, err := p.acquire(ctx, t, false)
	if err != nil {
		return nil, err
	}
	return s.ctx, nil
}

// DialGRPC opens a separate connection to a server's gRPC services. The caller closes it.
func (p *Pool) DialGRPC(ctx context.Context, t rpc.Target) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return p.dial(ctx, t, rpc.ProtocolConsulGRPC)
}

// AwaitClose blocks until the connection to a server ends, and returns why.
func (p *Pool) AwaitClose(ctx context.Context, t rpc.Target) error {
	s, err := p.acquire(ctx, t, false)
	if err != nil {
		return err
	}
	select {
	case <-s.ctx.Done():
		return &rpc.ConnError{Target: t, Err: context.Cause(s.ctx)}
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Disconnect closes the connection to a server, and fails its calls. The next call dials again.
func (p *Pool) Disconnect(t rpc.Target) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.sessions[t]; s != nil {
		delete(p.sessions, t)
		s.close(errDisconnected)
	}
}

// Retire is like Disconnect, but lets the writes in flight complete.
func (p *Pool) Retire(t rpc.Target) {
	p.mu.Lock()
	s := p.sessions[t]
	p.mu.Unlock()
	p.retireSession(t, s)
}

// RetireSuspect is like Retire, for a server that may have failed. Writes in flight fail unless it responds within
// rpc.SuspectTimeout.
func (p *Pool) RetireSuspect(t rpc.Target) {
	p.mu.Lock()
	s := p.sessions[t]
	if s != nil && p.ctx.Err() == nil {
		p.running.Go(s.closeIfSilent)
	}
	p.mu.Unlock()
	p.retireSession(t, s)
}

// closeIfSilent closes a connected session if a ping fails.
func (s *session) closeIfSilent() {
	select {
	case <-s.ready:
	case <-s.ctx.Done():
		return
	}
	ctx, cancel := context.WithTimeout(s.ctx, rpc.SuspectTimeout)
	defer cancel()
	if err := ping(ctx, s.mux); err != nil {
		s.close(errDisconnected)
	}
}

// retireSession retires s, which may be nil, if it is still the session of t.
func (p *Pool) retireSession(t rpc.Target, s *session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s != nil && p.sessions[t] == s && p.ctx.Err() == nil {
		delete(p.sessions, t)
		p.running.Go(func() {
			select {
			case <-s.ready:
				s.writes.Wait()
			default: // still dialing, so nothing was sent
			}
			s.close(errDisconnected)
		})
	}
}

// RetireAll retires every connection, so that new dial settings take effect.
func (p *Pool) RetireAll() {
	p.mu.Lock()
	targets := slices.Collect(maps.Keys(p.sessions))
	p.mu.Unlock()
	for _, t := range targets {
		p.Retire(t)
	}
}
