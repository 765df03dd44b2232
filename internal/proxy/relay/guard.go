package relay

import (
	"bytes"
	"errors"
	"net"
	"sync/atomic"
)

// Unread returns a connection that yields data first.
func Unread(conn net.Conn, data []byte) net.Conn {
	if len(data) == 0 {
		return conn
	}
	return &unreadConn{Wrapper{conn}, data}
}

type unreadConn struct {
	Wrapper
	data []byte
}

// Read reads the data, and then the connection.
func (c *unreadConn) Read(p []byte) (int, error) {
	if len(c.data) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.data)
	c.data = c.data[n:]
	return n, nil
}

// guarded lists, in folded form, the header that names a caller and the two starts of HTTP/2, which would compress it.
var guarded = [][]byte{[]byte("x-forwarded-client-cert"), []byte("pri---http-2-0"), []byte("http2-settings")}

var errGuarded = errors.New("the client sent HTTP that could forge X-Forwarded-Client-Cert")

// A Guard is a client's connection to an application that may trust X-Forwarded-Client-Cert. Relayed bytes are not parsed, and
// a lenient application may take them for a request, so reading fails before they could forge that header.
type Guard struct {
	Wrapper
	folded  []byte // the end of the previous data, and then the current data
	lifted  atomic.Bool
	tripped atomic.Bool
}

// NewGuard guards a client's connection.
func NewGuard(client net.Conn) *Guard { return &Guard{Wrapper: Wrapper{client}} }

// Read fails instead of completing a guarded text.
func (g *Guard) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	if g.lifted.Load() {
		g.folded = nil
		return n, err
	}
	for _, b := range p[:n] {
		g.folded = append(g.folded, fold(b))
	}
	for _, text := range guarded {
		if bytes.Contains(g.folded, text) {
			g.tripped.Store(true)
			return 0, errGuarded
		}
	}
	g.folded = append(g.folded[:0], g.folded[max(len(g.folded)-len(guarded[0]), 0):]...)
	return n, err
}

// fold ignores case, and treats all separators alike, as CGI does.
func fold(b byte) byte {
	switch lower := b | 0x20; {
	case 'a' <= lower && lower <= 'z':
		return lower
	case '0' <= b && b <= '9':
		return b
	}
	return '-'
}

// Err returns why the guard ended the connection, or nil.
func (g *Guard) Err() error {
	if g.tripped.Load() {
		return errGuarded
	}
	return nil
}

// Watch wraps the application's connection, and lifts the guard if its first response is not HTTP.
func (g *Guard) Watch(application net.Conn) net.Conn {
	return &watchedConn{Wrapper: Wrapper{application}, guard: g, expected: []byte("HTTP/")}
}

type watchedConn struct {
	Wrapper
	guard    *Guard
	expected []byte // the rest of the start of an HTTP response
}

// Read compares the first bytes.
func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	compared := min(n, len(c.expected))
	if !bytes.Equal(p[:compared], c.expected[:compared]) {
		c.guard.lifted.Store(true)
	}
	c.expected = c.expected[compared:]
	return n, err
}
