package grpcserver

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/stats"
)

// closeDelay lets the result of a connection's last call reach the client.
const closeDelay = 100 * time.Millisecond

// A Connection is what the calls of one client connection share. A consul-dataplane pod watches the servers and carries its Envoy's
// xDS stream on the same one. The methods accept a nil Connection, which is never dismissed.
type Connection struct {
	ctx   context.Context
	end   func()
	close func()

	mu        sync.Mutex // guards the fields below
	proxies   int
	dismissed context.Context
	dismiss   context.CancelCauseFunc
	closing   bool
}

type connectionKey struct{}

// ConnectionOf returns the connection of a call, or nil unless Config.TrackConnections is set.
func ConnectionOf(ctx context.Context) *Connection {
	c, _ := ctx.Value(connectionKey{}).(*Connection)
	return c
}

// WithConnection returns the context for the calls of a new connection, which closeConn closes.
func WithConnection(ctx context.Context, closeConn func()) context.Context {
	c := &Connection{close: closeConn}
	c.ctx, c.end = context.WithCancel(ctx)
	c.dismissed, c.dismiss = context.WithCancelCause(context.Background())
	return context.WithValue(ctx, connectionKey{}, c)
}

// AfterClose calls f in a goroutine of its own once the connection has closed.
func (c *Connection) AfterClose(f func()) {
	if c != nil {
		context.AfterFunc(c.ctx, f)
	}
}

func (c *Connection) locked(f func()) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		f()
	}
}

// AddProxies counts the connection's xDS streams.
func (c *Connection) AddProxies(n int) {
	c.locked(func() {
		c.proxies += n
		c.closeIfDue()
	})
}

// HasProxy reports whether the connection has an xDS stream.
func (c *Connection) HasProxy() (has bool) {
	c.locked(func() { has = c.proxies > 0 })
	return has
}

// Dismiss sends the client to another server: its xDS streams must end with the status err.
func (c *Connection) Dismiss(err error) { c.locked(func() { c.dismiss(err) }) }

// CloseWithoutProxies closes the connection once it has no xDS stream.
func (c *Connection) CloseWithoutProxies() {
	c.locked(func() {
		c.closing = true
		c.closeIfDue()
	})
}

func (c *Connection) closeIfDue() {
	if c.closing && c.proxies == 0 {
		c.closing = false
		time.AfterFunc(closeDelay, c.close)
	}
}

// Readmit undoes Dismiss for a client that has returned.
func (c *Connection) Readmit() {
	c.locked(func() {
		if c.dismissed.Err() != nil {
			c.dismissed, c.dismiss = context.WithCancelCause(context.Background())
		}
	})
}

// Dismissed returns a context that the next Dismiss cancels with its error, or that the last one has canceled.
func (c *Connection) Dismissed() context.Context {
	ctx := context.Background()
	c.locked(func() { ctx = c.dismissed })
	return ctx
}

// A trackedConn passes itself to connectionTracker in its local address, because gRPC shows that no socket.
type trackedConn struct{ net.Conn }

type trackedAddr struct {
	net.Addr
	conn net.Conn
}

func (c trackedConn) LocalAddr() net.Addr { return trackedAddr{c.Conn.LocalAddr(), c.Conn} }

// connectionTracker is a stats.Handler, because gRPC has no other hook for a connection's context.
type connectionTracker struct{}

func (connectionTracker) TagConn(ctx context.Context, info *stats.ConnTagInfo) context.Context {
	return WithConnection(ctx, func() { info.LocalAddr.(trackedAddr).conn.Close() })
}

func (connectionTracker) HandleConn(ctx context.Context, event stats.ConnStats) {
	if _, ended := event.(*stats.ConnEnd); ended {
		ConnectionOf(ctx).end()
	}
}

func (connectionTracker) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
func (connectionTracker) HandleRPC(context.Context, stats.RPCStats)                       {}
