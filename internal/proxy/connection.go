package proxy

import (
	"context"
	"fmt"
	"net"

	"lictor/internal/proxy/forward"
)

// A connection is one that a listener has accepted.
type connection struct {
	net.Conn
	proxy    *proxy
	listener *listener
	number   int  // how many connections the listener had, with this one
	http     bool // the HTTP server has taken it over
}

func (c *connection) serve(ctx context.Context) {
	s, serve := c.proxy.current.Load(), c.serveUpstream
	if c.listener.addr == s.public {
		serve = c.serveInbound
	}
	err := serve(ctx, s)
	if ctx.Err() != nil {
		err = nil
	}
	if !c.http {
		c.Close()
		c.Closed(err)
	}
}

// serveHTTP passes the connection, or the TLS connection on top of it, to the HTTP server, which calls Closed.
func (c *connection) serveHTTP(conn net.Conn, h forward.Handler) {
	c.http = true
	c.listener.group.http.Serve(conn, h)
}

// Closed logs why the connection ended, and stops counting it.
func (c *connection) Closed(err error) {
	if err != nil {
		c.warn("closed connection", "error", err)
	}
	c.listener.open.Add(-1)
	c.listener.group.connections.Done()
}

// End records an HTTP request.
func (c *connection) End(x *forward.Exchange, err error) {
	c.proxy.observer.Record(&x.Record)
	if err != nil && !forward.ClientLeft(err) {
		c.warn("request failed", "source", x.Record.Source, "upstream", x.Record.Upstream, "status", x.Record.Status, "error", err)
	}
}

func (c *connection) warn(message string, args ...any) {
	if c.listener.logLimit.Allow() {
		c.proxy.Log.Warn(message, append([]any{"listener", c.listener.addr.name, "client", fmt.Sprint(c.RemoteAddr())}, args...)...)
	}
}
