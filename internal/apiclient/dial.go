package apiclient

import (
	"context"
	"crypto/tls"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// maxHold lets net/http notice when the agent closes a connection that was never used.
const maxHold = time.Second

// A writeFirstConn holds reads until the first request is written. At its connection limit, an agent sends 429 without waiting for
// the request, and net/http discards a response that comes first.
type writeFirstConn struct {
	net.Conn
	hold atomic.Pointer[readHold]
}

type readHold struct {
	ended <-chan struct{}
	end   func()
}

// dialedKey is the context key for the last connection that a request has dialed.
type dialedKey struct{}

const dialTimeout = 30 * time.Second

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTimeout, KeepAlive: 30 * time.Second}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return newWriteFirstConn(ctx, conn), nil
}

func newWriteFirstConn(ctx context.Context, conn net.Conn) net.Conn {
	c := &writeFirstConn{Conn: conn}
	c.holdReads()
	if dialed, ok := ctx.Value(dialedKey{}).(*atomic.Pointer[writeFirstConn]); ok {
		dialed.Store(c)
	}
	return c
}

// holdAfterHandshake returns a request context in which the writes of a TLS handshake do not count as the request.
func holdAfterHandshake(ctx context.Context) context.Context {
	var dialed atomic.Pointer[writeFirstConn]
	return httptrace.WithClientTrace(context.WithValue(ctx, dialedKey{}, &dialed), &httptrace.ClientTrace{TLSHandshakeDone: func(tls.ConnectionState, error) {
		if c := dialed.Load(); c != nil {
			c.holdReads()
		}
	}})
}

func (c *writeFirstConn) holdReads() {
	ctx, cancel := context.WithTimeout(context.Background(), maxHold)
	c.hold.Store(&readHold{ctx.Done(), cancel})
}

// Read implements net.Conn.
func (c *writeFirstConn) Read(p []byte) (int, error) {
	<-c.hold.Load().ended
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *writeFirstConn) Write(p []byte) (int, error) {
	c.hold.Load().end()
	return c.Conn.Write(p)
}

// Close implements net.Conn.
func (c *writeFirstConn) Close() error {
	c.hold.Load().end()
	return c.Conn.Close()
}
