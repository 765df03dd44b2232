package raftstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A network connects hosts in memory. Data sent across a partition is delayed until the partition heals.
type network struct {
	resets     atomic.Bool  // a connection to an exited process is reset instead of closed
	maxLatency atomic.Int64 // in nanoseconds; 0 means a fixed 1 ms. Messages stay in order.

	mu        sync.Mutex // guards the fields below
	cuts      map[[2]string]bool
	listeners map[string]*listener // by address
	conns     map[*conn]bool
	changed   chan struct{} // closed at the next change of cuts
}

func newNetwork() *network {
	return &network{cuts: map[[2]string]bool{}, listeners: map[string]*listener{}, conns: map[*conn]bool{},
		changed: make(chan struct{})}
}

// latency returns the delay of the next message.
func (n *network) latency() time.Duration {
	if slow := n.maxLatency.Load(); slow > 0 {
		return time.Duration(rand.Int64N(slow))
	}
	return time.Millisecond
}

func pair(a, b string) [2]string { return [2]string{min(a, b), max(a, b)} }

// partition disconnects two hosts, or reconnects them.
func (n *network) partition(a, b string, down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[pair(a, b)] = down
	close(n.changed)
	n.changed = make(chan struct{})
	for c := range n.conns {
		c.in.notify()
	}
}

// down reports whether two hosts are partitioned, and returns a channel that is closed when that may have changed.
func (n *network) down(a, b string) (bool, <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cuts[pair(a, b)], n.changed
}

// transmit blocks while two hosts are partitioned, and then for one message's latency.
func (n *network) transmit(ctx context.Context, a, b string) error {
	arrived := time.After(n.latency())
	for {
		down, changed := n.down(a, b)
		if down {
			arrived = nil
		} else if arrived == nil {
			arrived = time.After(n.latency())
		}
		select {
		case <-arrived:
			return nil
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// kill closes a host's listeners and connections, as a process exit does.
func (n *network) kill(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for address, l := range n.listeners {
		if l.host == host {
			l.shut()
			delete(n.listeners, address)
		}
	}
	for c := range n.conns {
		if c.local == host {
			c.closePipes()
			delete(n.conns, c)
		}
	}
}

func (n *network) listen(host, address string) *listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{host: host, address: address, conns: make(chan net.Conn, 64), closed: make(chan struct{})}
	n.listeners[address] = l
	return l
}

func (n *network) dial(ctx context.Context, from, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	to := "nobody"
	if l != nil {
		to = l.host
	}
	if err := n.transmit(ctx, from, to); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	l = n.listeners[address]
	if l == nil {
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}
	outbound, inbound := newPipe(), newPipe()
	clientConn := &conn{net: n, local: from, remote: l.host, in: inbound, out: outbound}
	serverConn := &conn{net: n, local: l.host, remote: from, in: outbound, out: inbound}
	n.conns[clientConn], n.conns[serverConn] = true, true
	l.conns <- serverConn
	return clientConn, nil
}

type listener struct {
	host, address string
	conns         chan net.Conn
	closed        chan struct{}
	once          sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) shut()          { l.once.Do(func() { close(l.closed) }) }
func (l *listener) Close() error   { l.shut(); return nil }
func (l *listener) Addr() net.Addr { return address(l.address) }

type address string

func (address) Network() string  { return "memory" }
func (a address) String() string { return string(a) }

// A pipe is one direction of a connection.
type pipe struct {
	mu           sync.Mutex // guards the fields below
	chunks       []chunk
	writerClosed bool
	readerClosed bool
	broken       bool // data was written after the reader had closed
	wake         chan struct{}
}

type chunk struct {
	at   time.Time // arrival time
	data []byte
}

func newPipe() *pipe { return &pipe{wake: make(chan struct{})} }

func (h *pipe) notify() {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.wake)
	h.wake = make(chan struct{})
}

func (h *pipe) update(do func()) {
	h.mu.Lock()
	do()
	h.mu.Unlock()
	h.notify()
}

// A conn is one end of a connection.
type conn struct {
	net           *network
	local, remote string
	in, out       *pipe

	mu       sync.Mutex // guards deadline
	deadline time.Time  // for reads
}

func (c *conn) Read(p []byte) (int, error) {
	for {
		c.mu.Lock()
		deadline := c.deadline
		c.mu.Unlock()
		down, _ := c.net.down(c.local, c.remote)
		n, wake, next, err := c.tryRead(p, down)
		if n > 0 || err != nil {
			return n, err
		}
		if !deadline.IsZero() {
			if !time.Now().Before(deadline) {
				return 0, os.ErrDeadlineExceeded
			}
			if next.IsZero() || deadline.Before(next) {
				next = deadline
			}
		}
		var timer <-chan time.Time
		if !next.IsZero() {
			timer = time.After(time.Until(next))
		}
		select {
		case <-wake:
		case <-timer:
		}
	}
}

// tryRead reads data that has arrived. Otherwise it returns a channel and a time at which to retry.
func (c *conn) tryRead(p []byte, down bool) (n int, wake <-chan struct{}, next time.Time, err error) {
	h := c.in
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.readerClosed:
		return 0, nil, next, net.ErrClosed
	case down:
	case len(h.chunks) == 0 && h.writerClosed && c.net.resets.Load():
		return 0, nil, next, syscall.ECONNRESET
	case len(h.chunks) == 0 && h.writerClosed:
		return 0, nil, next, io.EOF
	case len(h.chunks) > 0 && !h.chunks[0].at.After(time.Now()):
		first := &h.chunks[0]
		n = copy(p, first.data)
		if first.data = first.data[n:]; len(first.data) == 0 {
			h.chunks = h.chunks[1:]
		}
	case len(h.chunks) > 0:
		next = h.chunks[0].at
	}
	return n, h.wake, next, nil
}

func (c *conn) Write(p []byte) (int, error) {
	var err error
	c.out.update(func() {
		switch {
		case c.out.writerClosed:
			err = net.ErrClosed
		case c.out.readerClosed && c.net.resets.Load(): // the next read returns the reset
		case c.out.broken:
			err = syscall.EPIPE
		case c.out.readerClosed: // as with TCP, the first write succeeds and is lost
			c.out.broken = true
		default:
			at := time.Now().Add(c.net.latency())
			if last := len(c.out.chunks) - 1; last >= 0 && c.out.chunks[last].at.After(at) {
				at = c.out.chunks[last].at
			}
			c.out.chunks = append(c.out.chunks, chunk{at, append([]byte(nil), p...)})
		}
	})
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// closePipes closes the connection without unregistering it from the network.
func (c *conn) closePipes() {
	c.out.update(func() { c.out.writerClosed = true })
	c.in.update(func() { c.in.readerClosed = true })
}

func (c *conn) Close() error {
	c.net.mu.Lock()
	delete(c.net.conns, c)
	c.net.mu.Unlock()
	c.closePipes()
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	c.deadline = t
	c.mu.Unlock()
	c.in.notify()
	return nil
}

func (c *conn) SetDeadline(t time.Time) error      { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return nil }
func (c *conn) LocalAddr() net.Addr                { return address(c.local) }
func (c *conn) RemoteAddr() net.Addr               { return address(c.remote) }

func TestNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork()
		l := n.listen("b", "b:1")
		if _, err := n.dial(t.Context(), "a", "c:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Error(err)
		}
		a, err := n.dial(t.Context(), "a", "b:1")
		if err != nil {
			t.Fatal(err)
		}
		b, _ := l.Accept()
		n.partition("a", "b", true)
		io.WriteString(a, "hello")
		time.AfterFunc(time.Second, func() { n.partition("b", "a", false) })
		start := time.Now()
		p := make([]byte, 10)
		if k, err := b.Read(p); string(p[:k]) != "hello" || err != nil || time.Since(start) < time.Second {
			t.Errorf("%q, %v after %s", p[:k], err, time.Since(start))
		}
		b.SetReadDeadline(time.Now().Add(time.Second))
		if _, err := b.Read(p); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error(err)
		}
		n.kill("a")
		if _, err := io.WriteString(b, "lost"); err != nil {
			t.Error(err)
		}
		if _, err := b.Read(p); !errors.Is(err, io.EOF) {
			t.Error(err)
		}
		if _, err := io.WriteString(b, "x"); !errors.Is(err, syscall.EPIPE) {
			t.Error(err)
		}
	})
}
