package grpcserver

import (
	"context"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/stats"
)

// A Connection is what the calls of one client connection share. A consul-dataplane pod watches the servers and carries its Envoy's
// xDS stream on the same one. The methods accept a nil Connection, which is never dismissed.
type Connection struct {
	proxies atomic.Int32

	mu        sync.Mutex // guards dismissed
	dismissed chan struct{}
}

type connectionKey struct{}

// ConnectionOf returns the connection of a call, or nil unless Config.TrackConnections is set.
func ConnectionOf(ctx context.Context) *Connection {
	c, _ := ctx.Value(connectionKey{}).(*Connection)
	return c
}

// WithConnection returns the context for the calls of a new connection.
func WithConnection(ctx context.Context) context.Context {
	return context.WithValue(ctx, connectionKey{}, &Connection{dismissed: make(chan struct{})})
}

// AddProxies counts the connection's xDS streams.
func (c *Connection) AddProxies(n int32) {
	if c != nil {
		c.proxies.Add(n)
	}
}

// HasProxy reports whether the connection has an xDS stream.
func (c *Connection) HasProxy() bool { return c != nil && c.proxies.Load() > 0 }

// SetDismissed says whether the client was sent to another server.
func (c *Connection) SetDismissed(dismissed bool) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.dismissed:
		if !dismissed {
			c.dismissed = make(chan struct{})
		}
	default:
		if dismissed {
			close(c.dismissed)
		}
	}
}

// Dismissed returns a channel that is closed while the client should use another server.
func (c *Connection) Dismissed() <-chan struct{} {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dismissed
}

// connectionTracker is a stats.Handler, because gRPC has no other hook for a connection's context.
type connectionTracker struct{}

func (connectionTracker) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return WithConnection(ctx)
}
func (connectionTracker) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
func (connectionTracker) HandleConn(context.Context, stats.ConnStats)                     {}
func (connectionTracker) HandleRPC(context.Context, stats.RPCStats)                       {}
