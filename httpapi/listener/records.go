package listener

import (
	"bytes"
	"errors"
	"net"
	"net/http"
	"sync"
)

// maxHeldRecords is the largest body, in bytes, whose TLS records are joined.
const maxHeldRecords = 64 << 10

var recordBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// A recordConn is the transport of a TLS connection. It can join the records of a response, which crypto/tls writes one by one.
type recordConn struct {
	net.Conn

	mu     sync.Mutex    // guards the fields below and orders writes; crypto/tls also writes when it reads or closes
	held   *bytes.Buffer // nil unless writes are being held
	sendAt int           // the length of held at which it is sent
}

// writeBody writes the body of an HTTP/1 response. Its records are longer than the body, so they are sent within a tls.Conn.Write,
// which tls.Conn.Close can interrupt.
func (c *recordConn) writeBody(w http.ResponseWriter, body []byte) error {
	c.mu.Lock()
	c.held, c.sendAt = recordBuffers.Get().(*bytes.Buffer), len(body)
	c.mu.Unlock()
	_, err := w.Write(body)
	_ = http.NewResponseController(w).Flush() // net/http flushes again after the handler, and closes the connection on failure
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held != nil { // net/http has dropped the body, as it does for HEAD
		err = errors.Join(err, c.send())
	}
	return err
}

func (c *recordConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.held == nil {
		return c.Conn.Write(p)
	}
	if c.held.Write(p); c.held.Len() < c.sendAt {
		return len(p), nil
	}
	return len(p), c.send()
}

// send writes the held records and stops holding. The caller holds c.mu.
func (c *recordConn) send() error {
	_, err := c.held.WriteTo(c.Conn)
	c.held.Reset()
	recordBuffers.Put(c.held)
	c.held = nil
	return err
}
