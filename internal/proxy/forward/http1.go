package forward

import (
	"bufio"
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"lictor/internal/proxy/relay"
)

// bodyWriteGrace is how long a connection may take to finish sending a body after the whole response has arrived.
const bodyWriteGrace = 50 * time.Millisecond

// Idle connections hold no buffers.
var (
	readers = sync.Pool{New: func() any { return bufio.NewReader(nil) }}
	writers = sync.Pool{New: func() any { return bufio.NewWriter(nil) }}
)

// framingHeaders are written from the body that is sent, never copied from the client.
var framingHeaders = map[string]bool{"Content-Length": true, "Transfer-Encoding": true, "Trailer": true}

// An http1Conn is an HTTP/1.1 connection to an instance. It carries one request at a time.
type http1Conn struct {
	net.Conn
	socket    net.Conn // closing it never blocks
	pool      *Pool
	peer      peerKind
	readLimit int64
	idleSince time.Time     // zero until it has been idle
	maxIdle   time.Duration // from the Keep-Alive header, or 0
}

func (p *Pool) getHTTP1(x *Exchange) (*http1Conn, error) {
	for c := p.takeIdle(); c != nil; c = p.takeIdle() {
		if c.maxIdle > 0 && time.Since(c.idleSince) >= c.maxIdle {
			c.socket.Close()
			continue
		}
		if c.usable() {
			return c, nil
		}
		c.socket.Close()
		c.noteClosed()
	}
	ctx, release := x.connectContext()
	defer release()
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	conn, err := p.dial(ctx, false)
	if err != nil {
		return nil, err
	}
	c := &http1Conn{Conn: conn, socket: relay.Socket(conn), pool: p, peer: peerOf(conn)}
	detectDeadPeer(conn)
	if x.ctx.Err() != nil {
		p.putIdle(c)
		return nil, x.ctx.Err()
	}
	return c, nil
}

func (p *Pool) takeIdle() *http1Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for i, c := range slices.Backward(p.idle) {
		if now.After(p.settleUntil) || now.Sub(c.idleSince) >= settleTime {
			p.idle = slices.Delete(p.idle, i, i+1)
			return c
		}
	}
	return nil
}

// noteClosed is called when the instance has closed a connection that could have carried a request.
func (c *http1Conn) noteClosed() {
	if time.Since(c.idleSince) < earlyClose {
		c.pool.mu.Lock()
		defer c.pool.mu.Unlock()
		c.pool.settleUntil = time.Now().Add(settlePeriod)
	}
}

func (p *Pool) putIdle(c *http1Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retired || len(p.idle) >= maxIdleConns {
		c.socket.Close()
		return
	}
	c.idleSince = time.Now()
	p.idle = append(p.idle, c)
	p.scheduleCleanup()
}

// usable reports whether an idle connection is open and has received nothing, which would be taken for the next response.
func (c *http1Conn) usable() bool {
	if c.Conn != c.socket && !c.silentUntil(time.Now()) { // TLS has a buffer of its own
		return false
	}
	return c.socketIsSilent()
}

func (c *http1Conn) silentUntil(deadline time.Time) bool {
	c.SetReadDeadline(deadline)
	defer c.SetReadDeadline(time.Time{})
	_, err := c.Conn.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}

// Read enforces readLimit.
func (c *http1Conn) Read(p []byte) (int, error) {
	if c.readLimit <= 0 {
		return 0, errors.New("the response headers are too large")
	}
	n, err := c.Conn.Read(p)
	c.readLimit -= int64(n)
	return n, err
}

func (c *http1Conn) roundTrip(x *Exchange) (*http.Response, error) {
	body := &http1Body{conn: c, reader: readers.Get().(*bufio.Reader)}
	body.reader.Reset(c)
	c.setBusy(true)
	body.unwatch = context.AfterFunc(x.ctx, func() { c.abort(x) })
	w := writers.Get().(*bufio.Writer)
	w.Reset(c.Conn)
	writeRequestHead(w, x)
	// After a write error there may still be a response to read, such as 413.
	if x.stream == nil {
		w.Write(x.smallBody)
		body.writeErr = flushAndRelease(w)
	} else {
		limitUnacknowledged(c.Conn, 0)
		confirms := c.peer == markingPeer && !isSmall(x.stream.length) // the peer reads a small body before it connects
		body.request, body.written = x.stream.newReader(confirms), make(chan error, 1)
		go func() { body.written <- errors.Join(writeRequestBody(w, body.request), flushAndRelease(w)) }()
	}
	res, err := c.readResponse(x, body.reader)
	if err != nil {
		body.Close()
		return nil, err
	}
	body.content, res.Body = res.Body, body
	body.keepAlive = !res.Close && res.StatusCode != http.StatusSwitchingProtocols
	body.complete = body.content == http.NoBody
	c.maxIdle = keepAliveLimit(res.Header)
	return res, nil
}

// abort closes the connection. It resets an unfinished upload, because an orderly close would queue behind the unsent data.
func (c *http1Conn) abort(x *Exchange) {
	if x.stream != nil && !x.stream.complete() {
		relay.Reset(c.socket)
		return
	}
	c.socket.Close()
}

func (c *http1Conn) setBusy(busy bool) {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	if busy {
		c.pool.busy[c] = true
	} else {
		delete(c.pool.busy, c)
	}
}

func flushAndRelease(w *bufio.Writer) error {
	err := w.Flush()
	w.Reset(nil)
	writers.Put(w)
	return err
}

// writeRequestHead relies on readRequest, which has checked the method, target and host.
func writeRequestHead(w *bufio.Writer, x *Exchange) {
	write := func(parts ...string) {
		for _, part := range parts {
			w.WriteString(part)
		}
	}
	write(x.Method, " ", x.Path, x.Query, " HTTP/1.1\r\nHost: ", x.Host, "\r\n")
	x.Header.WriteSubset(w, framingHeaders)
	length := int64(len(x.smallBody))
	if x.stream != nil {
		length = x.stream.length
		if len(x.stream.declared) > 0 {
			write("Trailer: ", trailerNames(x.stream.declared), "\r\n")
		}
	}
	needsLength := x.Method == http.MethodPost || x.Method == http.MethodPut || x.Method == http.MethodPatch
	switch {
	case length < 0:
		write("Transfer-Encoding: chunked\r\n")
	case length > 0 || needsLength || x.Header["Content-Length"] != nil:
		write("Content-Length: ", strconv.FormatInt(length, 10), "\r\n")
	}
	write("\r\n")
}

// writeRequestBody sends each part as it arrives. net/http has made sure that a body of known length has that length.
func writeRequestBody(w *bufio.Writer, body *bodyReader) error {
	chunked := body.stream.length < 0
	var out io.Writer = w
	if chunked {
		out = httputil.NewChunkedWriter(w)
	}
	buffer := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)
	for done := false; !done; {
		if err := w.Flush(); err != nil {
			return err
		}
		n, err := body.Read(buffer[:])
		done = errors.Is(err, io.EOF)
		if err != nil && !done {
			return err
		}
		out.Write(buffer[:n]) // the next Flush reports an error
	}
	if chunked {
		maps.DeleteFunc(body.trailer, func(name string, _ []string) bool { return framingHeaders[name] })
		w.WriteString("0\r\n")
		body.trailer.Write(w)
		w.WriteString("\r\n")
	}
	return nil
}

// readResponse returns the first response that is not informational.
func (c *http1Conn) readResponse(x *Exchange, r *bufio.Reader) (*http.Response, error) {
	for {
		c.readLimit = maxHeaderBytes
		if _, err := r.Peek(1); err != nil { // ReadResponse would hide the cause
			return nil, err
		}
		repaired := repairHead(r)
		res, err := http.ReadResponse(r, x.in)
		switch {
		case err != nil:
			return nil, err
		case res.StatusCode < http.StatusContinue:
			return nil, errors.New("invalid status " + res.Status)
		case res.StatusCode >= http.StatusOK || res.StatusCode == http.StatusSwitchingProtocols:
			c.readLimit = math.MaxInt64
			res.Close = res.Close || repaired // the application may frame its responses differently
			return res, nil
		case res.StatusCode == http.StatusContinue && x.stream != nil:
			x.stream.confirm()
		}
		x.copyInformational(res.StatusCode, res.Header)
	}
}

// An http1Body is a response body. Closing it returns the connection to its pool, if both messages ended cleanly.
type http1Body struct {
	conn                *http1Conn
	reader              *bufio.Reader
	content             io.Reader
	unwatch             func() bool // stops closing the connection on an abort
	keepAlive, complete bool

	request  *bodyReader // nil for a small body
	written  chan error  // the result of writing request
	writeErr error
}

func (b *http1Body) ready() bool { return b.complete || b.reader.Buffered() > 0 }

func (b *http1Body) avoidConnection() { b.keepAlive = false }

// Read reads the content.
func (b *http1Body) Read(p []byte) (int, error) {
	n, err := b.content.Read(p)
	b.complete = errors.Is(err, io.EOF)
	return n, err
}

// Close must be called once.
func (b *http1Body) Close() error {
	reusable := b.unwatch() && b.keepAlive && b.complete && b.reader.Buffered() == 0 && b.requestWritten()
	if b.request != nil {
		b.request.Close()
	}
	b.reader.Reset(nil)
	readers.Put(b.reader)
	b.conn.setBusy(false)
	if !reusable {
		return b.conn.socket.Close()
	}
	if b.request != nil {
		limitUnacknowledged(b.conn.Conn, deadPeerTimeout)
	}
	b.conn.pool.putIdle(b.conn)
	return nil
}

func (b *http1Body) requestWritten() bool {
	if b.request == nil {
		return b.writeErr == nil
	}
	if !b.request.stream.complete() {
		return false
	}
	select {
	case err := <-b.written:
		return err == nil
	case <-time.After(bodyWriteGrace):
		return false
	}
}
