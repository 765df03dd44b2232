package forward

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/proxy/relay"
)

var errNotHTTP = errors.New("the client sent no valid HTTP request: other protocols pass only where no L7 intention, denial or service-router applies")

// A clientConn hides TLS from net/http, which then recognizes HTTP/2 by its preface. Older proxies and Envoy send no ALPN.
type clientConn struct {
	relay.Wrapper
	ctx                context.Context // the server's
	detecting          *detectingConn  // below Conn
	handler            Handler
	fromProxy          bool
	lingerOnClose      atomic.Bool // the client may still be sending a body
	spokeHTTP, refused atomic.Bool
	resetOnClose       atomic.Bool // an HTTP/1.0 response is unfinished, and an orderly close would complete it
	closing            sync.Once
}

// Write notices the error response that net/http sends by itself to a first request that it cannot parse.
func (c *clientConn) Write(p []byte) (int, error) {
	if !c.spokeHTTP.Load() && bytes.HasPrefix(p, []byte("HTTP/1.1 400 ")) {
		c.refused.Store(true)
	}
	return c.Conn.Write(p)
}

// Close closes the connection and tells its handler. It does not wait for a client that is still sending, or that is relayed.
func (c *clientConn) Close() (err error) {
	c.closing.Do(func() {
		switch other := c.detecting.relay.Load(); {
		case other != nil:
			go c.relay(*other)
		case c.lingerOnClose.Load():
			go func() {
				c.CloseWrite()
				linger(c.ctx, relay.Socket(c))
				c.closeNow()
			}()
		default:
			err = c.closeNow()
		}
	})
	return err
}

func (c *clientConn) closeNow() error {
	if c.resetOnClose.Load() {
		relay.Reset(c)
	}
	err := c.Conn.Close()
	var reason error
	if c.refused.Load() {
		reason = errNotHTTP
	}
	c.handler.Closed(reason)
	return err
}

func (c *clientConn) relay(run Relay) {
	c.SetDeadline(time.Time{})
	err := run(c.ctx, c.detecting.received)
	c.Conn.Close()
	if c.ctx.Err() != nil {
		err = nil
	}
	c.handler.Closed(err)
}
