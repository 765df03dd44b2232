// Package httptransport builds HTTP transports whose connection attempts end.
//
// net/http detaches a dial and its TLS handshake from the request that started them, so neither a context nor http.Client.Timeout
// ends them. Without a limit of their own, a server that accepts connections and says nothing costs a socket for each request.
package httptransport

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"time"
)

// A DialFunc opens a connection.
type DialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// Config describes a transport. Only Timeout is required.
type Config struct {
	// Timeout is the time limit of a request, which the caller enforces. A dial and a handshake end just after it.
	Timeout time.Duration
	// KeepAlive keeps connections for later requests. Without it, the whole connection ends just after Timeout.
	KeepAlive bool

	Dial    DialFunc                              // nil for a net.Dialer
	DialTLS DialFunc                              // dials and completes the handshake; nil or a proxy leaves that to net/http
	TLS     *tls.Config                           // for the handshakes of net/http
	Proxy   func(*http.Request) (*url.URL, error) // nil for none
}

// margin lets a request fail with the error of its own timeout, before that of its connection.
const margin = time.Second

// New returns a transport. It attempts HTTP/2 only if the caller sets ForceAttemptHTTP2.
func New(c Config) *http.Transport {
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	t := &http.Transport{DialContext: c.limit(c.Dial), TLSClientConfig: c.TLS, Proxy: c.Proxy, DisableKeepAlives: !c.KeepAlive}
	if c.DialTLS != nil {
		t.DialTLSContext = c.limit(c.DialTLS)
	}
	if c.KeepAlive {
		t.TLSHandshakeTimeout = c.Timeout + margin
	}
	return t
}

type timeoutKey struct{}

// WithTimeout returns a context for a request whose time limit replaces the Timeout of a transport without KeepAlive.
func WithTimeout(ctx context.Context, timeout time.Duration) context.Context {
	return context.WithValue(ctx, timeoutKey{}, timeout)
}

func (c Config) limit(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		timeout, ok := ctx.Value(timeoutKey{}).(time.Duration)
		if !ok {
			timeout = c.Timeout
		}
		deadline := time.Now().Add(timeout).Add(margin)
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		conn, err := dial(ctx, network, address)
		if err == nil && !c.KeepAlive {
			// This also ends a proxy's tunnel and the handshake in it. It fails only for a closed connection.
			_ = conn.SetDeadline(deadline)
		}
		return conn, err
	}
}
