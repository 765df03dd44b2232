package h2conn

import (
	"net"
	"sync"
	"sync/atomic"

	"golang.org/x/net/http2"

	"lictor/internal/proxy/relay"
)

// Accept wraps a connection for an HTTP server. Unless it starts with the HTTP/2 preface, all calls pass through.
func (b *Budget) Accept(c net.Conn) net.Conn {
	return &acceptedConn{Wrapper: relay.Wrapper{Conn: c}, budget: b, preface: http2.ClientPreface}
}

type acceptedConn struct {
	relay.Wrapper
	budget  *Budget
	preface string // the part that is still expected; empty once the protocol is known
	http2   atomic.Pointer[conn]

	mu     sync.Mutex // keeps HTTP/2 from starting after Close
	closed bool
}

// Read detects the protocol.
func (a *acceptedConn) Read(p []byte) (int, error) {
	if c := a.http2.Load(); c != nil {
		return c.Read(p)
	}
	if a.preface == "" {
		return a.Conn.Read(p)
	}
	n, err := a.Conn.Read(p[:min(len(p), len(a.preface))])
	if string(p[:n]) != a.preface[:n] {
		a.preface = ""
	} else if a.preface = a.preface[n:]; a.preface == "" {
		a.startHTTP2()
	}
	return n, err
}

func (a *acceptedConn) startHTTP2() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.http2.Store(a.budget.newConn(a.Conn, 0))
	}
}

// Write buffers only HTTP/2.
func (a *acceptedConn) Write(p []byte) (int, error) {
	if c := a.http2.Load(); c != nil {
		return c.Write(p)
	}
	return a.Conn.Write(p)
}

// Close closes the connection.
func (a *acceptedConn) Close() error {
	a.mu.Lock()
	a.closed = true
	a.mu.Unlock()
	if c := a.http2.Load(); c != nil {
		return c.Close()
	}
	return a.Conn.Close()
}
