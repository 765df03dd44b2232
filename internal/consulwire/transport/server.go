// Package transport carries Consul's protocol: yamux sessions of MessagePack RPCs, snapshot transfers, and requests for a first
// certificate. Server serves the connections that rpc.Mux has accepted under the TLS policy and the connection limit. Pool opens
// connections to Consul servers.
package transport

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"lictor/internal/consulwire"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/rpc"
	"lictor/internal/top"
)

// Config configures a Server. All fields are required.
type Config struct {
	Adapter   *consulwire.Adapter
	Methods   map[string]consulwire.Method
	Snapshots Snapshots
	Log       *slog.Logger

	Meter *top.Meter       // may be nil
	Queue *fairqueue.Queue // where large replies are converted and encoded; nil means a new one

	// RateLimit returns an error if the RPC must be rejected.
	RateLimit func(peer rpc.Peer, method string, write bool) error
	// Observe records the metrics of a finished RPC. The method is empty if it is unknown.
	Observe func(ctx context.Context, method string, write bool, start time.Time, err error)

	Handshake  time.Duration // limits the wait for the request on a snapshot or bootstrap connection
	MaxArgs    int           // bytes in the arguments of one RPC
	MaxPending int           // bytes in all unanswered requests of one connection
	MaxCalls   int           // concurrent RPCs on one connection
}

// A Server serves Consul's RPC protocol.
type Server struct {
	config    Config
	listeners []net.Listener
	running   sync.WaitGroup

	mu       sync.Mutex // guards the fields below
	conns    map[*connection]bool
	draining bool
}

// New registers a server with a Mux that is not serving yet. It runs until Stop.
func New(mux *rpc.Mux, c Config) *Server {
	if c.Queue == nil {
		c.Queue = fairqueue.New(0)
	}
	s := &Server{config: c, conns: map[*connection]bool{}}
	s.accept(mux.Protocol(rpc.ProtocolConsulRPC), (*connection).serveSession)
	s.accept(mux.Protocol(rpc.ProtocolConsulBootstrap), (*connection).serveBootstrap)
	s.accept(mux.Protocol(rpc.ProtocolConsulSnapshot), (*connection).serveSnapshot)
	return s
}

func (s *Server) accept(l net.Listener, serve func(*connection)) {
	s.listeners = append(s.listeners, l)
	s.running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.running.Go(func() {
				c := newConnection(&s.config, conn)
				defer c.close()
				if s.track(c) {
					defer s.untrack(c)
					serve(c)
				}
			})
		}
	})
}

// track reports whether the connection may be served.
func (s *Server) track(c *connection) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil {
		return false
	}
	if s.draining {
		c.drain() // a client retries a rejected write, but not one whose connection broke
	}
	s.conns[c] = true
	return true
}

func (s *Server) untrack(c *connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// Drain fails reads and new RPCs with an error that clients retry, and waits until running writes are answered or ctx is done.
func (s *Server) Drain(ctx context.Context) {
	s.mu.Lock()
	s.draining = true
	s.mu.Unlock()
	s.drain(ctx, func(rpc.Peer) bool { return true })
}

// ClosePlaintext drains and closes the connections that do not use TLS.
func (s *Server) ClosePlaintext(ctx context.Context) {
	for _, c := range s.drain(ctx, func(p rpc.Peer) bool { return !p.Encrypted }) {
		c.close()
	}
}

func (s *Server) drain(ctx context.Context, match func(rpc.Peer) bool) (drained []*connection) {
	s.mu.Lock()
	for c := range s.conns {
		if match(c.peer) {
			c.drain()
			drained = append(drained, c)
		}
	}
	s.mu.Unlock()
	for _, c := range drained {
		select {
		case <-c.drained:
		case <-ctx.Done():
		}
	}
	return drained
}

// Stop closes all connections and waits for their handlers.
func (s *Server) Stop() {
	for _, l := range s.listeners {
		l.Close()
	}
	s.mu.Lock()
	for c := range s.conns {
		s.running.Go(c.close) // closing TLS may block on a stalled peer
	}
	s.conns = nil
	s.mu.Unlock()
	s.running.Wait()
}
