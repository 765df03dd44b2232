package forward

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/textproto"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/net/http2"

	"lictor/internal/proxy/relay"
)

// http1Fallback is how long an instance that does not speak HTTP/2 gets HTTP/1.1 before it is asked again.
const http1Fallback = time.Minute

var errNotHTTP2 = errors.New("the service does not speak HTTP/2")

// An http2Conn is an HTTP/2 connection to an instance, shared by requests.
type http2Conn struct {
	client *http.ClientConn
	socket net.Conn
	pool   *Pool
	peer   peerKind
	local  syscall.Conn // the socket of a connection without TLS, which leads to the local application

	// The pool's mutex guards these.
	requests  int
	idleSince time.Time
	avoided   bool // it gets no further requests
}

// An http2Dial is a connection attempt that several requests wait for.
type http2Dial struct {
	done    chan struct{}
	err     error
	waiting int
}

// getHTTP2 reserves a stream. It opens another connection when all are full or closing.
func (p *Pool) getHTTP2(x *Exchange) (*http2Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for dials := 0; ; dials++ {
		if time.Now().Before(p.http1Until) {
			return nil, errNotHTTP2
		}
		for _, c := range p.shared {
			if !c.avoided && !c.applicationClosed() && c.client.Reserve() == nil {
				c.requests++
				return c, nil
			}
		}
		if dials > maxResends && !slices.ContainsFunc(p.shared, func(c *http2Conn) bool { return c.requests > 0 }) {
			return nil, errors.New("its HTTP/2 connections accept no requests")
		}
		if err := p.awaitDial(x); err != nil {
			return nil, err
		}
	}
}

// applicationClosed asks the kernel, because the connection's reader may not have run since the application stopped.
// A request sent meanwhile would count as reset, and could not go to another instance.
func (c *http2Conn) applicationClosed() bool { return c.local != nil && peerClosed(c.local) }

// awaitDial is called with p.mu held, and releases it while it waits.
func (p *Pool) awaitDial(x *Exchange) error {
	ctx, release := x.connectContext()
	defer release()
	if p.connecting == nil {
		p.connecting = &http2Dial{done: make(chan struct{})}
		go p.addHTTP2(p.connecting)
	}
	d := p.connecting
	d.waiting++
	p.mu.Unlock()
	select {
	case <-d.done:
	case <-ctx.Done():
	}
	p.mu.Lock()
	d.waiting--
	if d.err != nil && !errors.Is(d.err, errNotHTTP2) {
		return d.err
	}
	return cmp.Or(ctx.Err(), x.ctx.Err(), d.err)
}

// addHTTP2 does not depend on the request that started it, which may leave while others wait.
func (p *Pool) addHTTP2(d *http2Dial) {
	c, err := p.dialHTTP2()
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case errors.Is(err, errNotHTTP2):
		p.http1Until = time.Now().Add(http1Fallback)
	case err != nil:
	case p.retired && d.waiting == 0:
		c.socket.Close()
	default:
		p.shared = append(p.shared, c)
		p.scheduleCleanup()
	}
	p.connecting, d.err = nil, err
	close(d.done)
}

// dialHTTP2 waits for the server's settings, so that a refused connection or a wrong protocol costs no request.
func (p *Pool) dialHTTP2() (*http2Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), p.timeout)
	defer cancel()
	conn, err := p.dial(ctx, true)
	if err != nil {
		return nil, err
	}
	c := &http2Conn{socket: relay.Socket(conn), pool: p, peer: peerOf(conn), idleSince: time.Now()}
	c.local, _ = conn.(syscall.Conn)
	detectDeadPeer(conn)
	greeted := &greetingConn{Conn: conn, result: make(chan error, 1)}
	transport := &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return http2Budget.Client(greeted), nil },
		Protocols:   new(http.Protocols), HTTP2: http2Settings, DisableCompression: true, MaxResponseHeaderBytes: maxHeaderBytes,
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	c.client, err = transport.NewClientConn(ctx, "http", "instance:80")
	if err == nil {
		select {
		case err = <-greeted.result:
		case <-ctx.Done():
			err = errors.New("timed out waiting for HTTP/2 settings")
		}
	}
	if err != nil {
		c.socket.Close()
		return nil, c.peer.explainClose(err)
	}
	return c, nil
}

// A greetingConn reports whether a server begins with a SETTINGS frame.
type greetingConn struct {
	net.Conn
	result   chan error
	received int
	reported bool
}

// Read reports success on the call after the frame began, when net/http has applied the settings.
func (c *greetingConn) Read(p []byte) (int, error) {
	const typeOffset = 3 // in a frame header
	if c.received > typeOffset {
		c.report(nil)
	}
	n, err := c.Conn.Read(p)
	if c.reported {
		return n, err
	}
	if at := typeOffset - c.received; at < n && http2.FrameType(p[at]) != http2.FrameSettings {
		c.report(errNotHTTP2)
	}
	c.received += n
	if err != nil {
		c.report(err)
	}
	return n, err
}

func (c *greetingConn) report(err error) {
	if !c.reported {
		c.reported = true
		c.offer(err)
	}
}

func (c *greetingConn) offer(result error) {
	select {
	case c.result <- result:
	default:
	}
}

// Close is called by net/http if the server's first frames end the connection.
func (c *greetingConn) Close() error {
	c.offer(errors.New("the HTTP/2 handshake failed"))
	return c.Conn.Close()
}

// release ends a request, and closes the connection if it was the last one that the connection will carry.
func (c *http2Conn) release() {
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	c.requests--
	c.idleSince = time.Now()
	if c.requests == 0 && (p.retired || c.avoided || c.client.Err() != nil) {
		c.socket.Close()
		p.shared = slices.DeleteFunc(p.shared, func(other *http2Conn) bool { return other == c })
	}
}

func (c *http2Conn) roundTrip(x *Exchange) (*http.Response, error) {
	var sent atomic.Bool
	var informational informationalQueue
	trace := &httptrace.ClientTrace{
		WroteHeaderField: func(string, []string) { sent.Store(true) },
		Got1xxResponse: func(status int, header textproto.MIMEHeader) error {
			if status == http.StatusSwitchingProtocols {
				return errors.New("invalid status 101 in HTTP/2")
			}
			informational.add(func() { x.copyInformational(status, http.Header(header)) })
			return nil
		},
	}
	res, err := c.client.RoundTrip(x.http2Request().WithContext(httptrace.WithClientTrace(x.ctx, trace)))
	informational.close()
	if err == nil && (res.StatusCode < http.StatusOK || res.StatusCode > 999) { // WriteHeader would panic
		res.Body.Close()
		err = fmt.Errorf("invalid status %d", res.StatusCode)
	}
	if err != nil {
		c.release()
		switch {
		case strings.Contains(err.Error(), "request header list larger than peer's advertised limit"): // net/http does not export it
			err = &failure{tooLarge, err}
		case !sent.Load() || refused(err):
			err = &failure{refusedStream, err}
		}
		return nil, err
	}
	if res.ContentLength < 0 {
		delete(res.Header, "Content-Length") // it is repeated or invalid, and net/http will not check the body against it
	}
	if res.ContentLength > 0 && (res.StatusCode == http.StatusNoContent || res.StatusCode == http.StatusNotModified) {
		res.Body.Close() // net/http would report the body as missing
		res.Body, res.ContentLength = http.NoBody, 0
	}
	// net/http does not notice the end of the context while it waits to send the request body.
	body := res.Body
	res.Body = http2Body{body, c, context.AfterFunc(x.ctx, func() { body.Close() })}
	return res, nil
}

// refused reports whether a server declined a stream with REFUSED_STREAM or GOAWAY. net/http exports no error for GOAWAY.
func refused(err error) bool {
	if reset, ok := errors.AsType[http2.StreamError](err); ok {
		return reset.Code == http2.ErrCodeRefusedStream
	}
	return strings.Contains(err.Error(), "received Server's graceful shutdown GOAWAY")
}

func (x *Exchange) http2Request() *http.Request {
	r := &http.Request{Method: x.Method, Host: x.Host, Header: maps.Clone(x.Header)}
	// Opaque keeps the path's encoding. net/http removes the scheme and host again.
	r.URL = &url.URL{Scheme: "http", Host: x.Host, Opaque: "//" + x.Host + x.Path, RawQuery: strings.TrimPrefix(x.Query, "?"), ForceQuery: x.Query == "?"}
	if _, ok := r.Header["User-Agent"]; !ok {
		r.Header["User-Agent"] = nil // instead of Go's
	}
	switch {
	case x.stream != nil:
		body := x.stream.newReader(false)
		r.Body, r.ContentLength = body, x.stream.length
		if len(body.trailer) > 0 {
			r.Trailer = body.trailer
		}
	case len(x.smallBody) > 0:
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(x.smallBody)), int64(len(x.smallBody))
	}
	return r
}

type http2Body struct {
	io.ReadCloser
	conn    *http2Conn
	unwatch func() bool // stops closing the body on an abort
}

func (http2Body) ready() bool { return false }

func (b http2Body) avoidConnection() {
	b.conn.pool.mu.Lock()
	defer b.conn.pool.mu.Unlock()
	b.conn.avoided = true
}

// Close must be called once.
func (b http2Body) Close() error {
	defer b.conn.release()
	if !b.unwatch() {
		return nil
	}
	return b.ReadCloser.Close()
}
