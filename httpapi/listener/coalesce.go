package listener

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// httpBufferSize is the size of net/http's write buffer. A larger response takes two system calls and wakes the client twice: one
// for the first full buffer, and one for the rest.
const httpBufferSize = 4 << 10

var buffers = sync.Pool{New: func() any { return new([httpBufferSize]byte) }}

// A coalescingConn is a plaintext HTTP/1 connection that can join two writes. Only the goroutine of its handler writes to it.
type coalescingConn struct {
	*net.TCPConn
	holdNext bool
	held     *[httpBufferSize]byte // precedes the next write
}

func (c *coalescingConn) Write(p []byte) (int, error) {
	hold, held := c.holdNext && len(p) == httpBufferSize, c.held
	c.holdNext, c.held = false, nil
	switch {
	case held != nil:
		defer buffers.Put(held)
		n, err := (&net.Buffers{held[:], p}).WriteTo(c.TCPConn)
		return max(0, int(n)-len(held)), err
	case hold:
		c.held = buffers.Get().(*[httpBufferSize]byte)
		return copy(c.held[:], p), nil
	}
	return c.TCPConn.Write(p)
}

type connKey struct{}

// ConnContext lets WriteBody find a request's connection. It must be set as http.Server.ConnContext.
func ConnContext(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, conn)
}

// WriteBody writes a complete response body, and sends it with the header in one system call if possible.
func WriteBody(w http.ResponseWriter, r *http.Request, body []byte) error {
	if len(body) > httpBufferSize && r.ProtoMajor == 1 {
		switch c := r.Context().Value(connKey{}).(type) {
		case *coalescingConn:
			return c.writeBody(w, body)
		case *tls.Conn:
			if records, ok := c.NetConn().(*recordConn); ok && len(body) <= maxHeldRecords {
				return records.writeBody(w, body)
			}
		}
	}
	_, err := w.Write(body)
	return err
}

func (c *coalescingConn) writeBody(w http.ResponseWriter, body []byte) error {
	c.holdNext = true
	_, err := w.Write(body)
	_ = http.NewResponseController(w).Flush() // net/http flushes again after the handler, and closes the connection on failure
	if c.holdNext = false; c.held != nil {
		_, err = c.Write(nil)
	}
	return err
}
