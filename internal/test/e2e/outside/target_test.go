//go:build e2e && linux

package outside

import (
	"bytes"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"lictor/internal/test/kit/testport"
)

// A target is a TCP service that can break. Breaking it closes its healthy connections.
//
// A repair only serves new connections. The hung ones stay open, as they do after a failover behind a load balancer, so it is the
// agent that has to close them. Only the connections that were still sending, or were never read, end with the repair.
type target struct {
	*host
	addr   string
	fault  fault
	secure bool
	serve  func(net.Listener)

	listener *trackingListener // nil while the target is gone
	filler   net.Conn          // fills the queue of a target that never accepts
}

// target starts a service, and returns its address. serve serves the healthy connections of a listener, which does TLS if secure is
// set. With the empty fault, the target never breaks.
func (h *host) target(f fault, secure bool, serve func(net.Listener)) string {
	t := &target{host: h, addr: testport.Addr(h.t), fault: f, secure: secure, serve: serve}
	t.listenHealthy()
	if f != "" {
		h.onFault(t.breakDown, t.repair)
	}
	return t.addr
}

// web starts an HTTP/1.1 and HTTP/2 target, and returns its URL.
func (h *host) web(f fault, scheme string, handler http.HandlerFunc) string {
	return scheme + "://" + h.target(f, scheme == "https", serveHTTP(handler))
}

func serveHTTP(handler http.HandlerFunc) func(net.Listener) {
	return func(l net.Listener) {
		server := &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0), Protocols: new(http.Protocols)}
		server.SetKeepAlivesEnabled(false) // so that a pooled connection is not taken for a leak
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetHTTP2(true)
		server.Protocols.SetUnencryptedHTTP2(true)
		_ = server.Serve(l) // ends when l is closed
	}
}

// serveEach handles each connection in a goroutine, until the listener is closed.
func serveEach(handle func(net.Conn)) func(net.Listener) {
	return func(l net.Listener) {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go handle(c)
		}
	}
}

// forward copies between a connection and an address, until either side closes.
func forward(c net.Conn, addr string) {
	defer c.Close()
	next, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(next, c)
		next.Close()
	}()
	_, _ = io.Copy(c, next)
}

func (t *target) listen() {
	l, err := net.Listen("tcp", t.addr)
	t.must(err)
	t.listener = &trackingListener{Listener: l}
}

func (t *target) tlsConfig(protocols ...string) *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{t.cert}, NextProtos: protocols}
}

func (t *target) listenHealthy() {
	t.listen()
	var l net.Listener = t.listener
	if t.secure {
		l = tls.NewListener(l, t.tlsConfig("h2", "http/1.1"))
	}
	go t.serve(l)
}

func (t *target) breakDown() {
	healthy := t.listener
	healthy.Close()
	defer healthy.closeConnections()
	if t.listener = nil; t.fault == gone {
		return
	}
	t.listen()
	if t.fault != neverAccepts {
		go serveEach(t.misbehave)(t.listener)
		return
	}
	raw, err := t.listener.Listener.(*net.TCPListener).SyscallConn()
	t.must(err)
	t.must(raw.Control(func(fd uintptr) { err = syscall.Listen(int(fd), 0) }))
	t.must(err)
	t.filler, _ = net.DialTimeout("tcp", t.addr, time.Second) // fails if the agent has filled the queue first
}

func (t *target) repair() {
	if t.listener != nil {
		t.listener.Close()
		if t.fault == trickles || t.fault == endless || t.fault == neverReads {
			t.listener.closeConnections()
		}
	}
	if t.filler != nil {
		t.filler.Close()
	}
	t.listenHealthy()
}

// misbehave serves one connection of a broken target.
func (t *target) misbehave(c net.Conn) {
	if t.fault == neverReads {
		return
	}
	defer c.Close()
	switch {
	case t.fault == resets:
		_ = c.(*net.TCPConn).SetLinger(0)
		return
	case t.fault == silent || !t.secure:
	case t.fault == lateHandshake:
		time.Sleep(checkTimeout + time.Second)
		fallthrough
	case t.fault == silentHTTP2:
		c = tls.Server(c, t.tlsConfig("h2"))
	default:
		c = tls.Server(c, t.tlsConfig("http/1.1"))
	}
	_, err := c.Read(make([]byte, 64<<10))
	const header = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"
	switch t.fault {
	case halfHeader:
		_, err = io.WriteString(c, header)
	case halfBody, trickles, endless:
		_, err = io.WriteString(c, header+"\r\n[")
	}
	if t.fault == trickles || t.fault == endless {
		chunk, interval := []byte(" "), 300*time.Millisecond
		if t.fault == endless {
			chunk, interval = bytes.Repeat(chunk, 32<<10), 50*time.Millisecond
		}
		for ; err == nil; time.Sleep(interval) {
			_, err = c.Write(chunk)
		}
	}
	_, _ = io.Copy(io.Discard, c)
}

// A trackingListener remembers the connections that it has accepted.
type trackingListener struct {
	net.Listener
	mu     sync.Mutex // guards the fields below
	conns  []net.Conn
	closed bool
}

func (l *trackingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conns = append(l.conns, c); l.closed {
		c.Close()
	}
	return c, nil
}

func (l *trackingListener) closeConnections() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, c := range l.conns {
		c.Close()
	}
}

// A counter is a writer that counts bytes.
type counter struct{ atomic.Int64 }

func (c *counter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}
