package rpc_test

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// A network is an in-memory network. Its connections buffer writes like sockets, and can be partitioned without notice to either
// side.
type network struct {
	mu        sync.Mutex // guards the fields below
	listeners map[string]*listener
	conns     []*memoryConn
	dials     int
	rate      int // bytes per second in each direction of new connections; 0 means no limit
}

func newNetwork() *network { return &network{listeners: map[string]*listener{}} }

func (n *network) listen(address string) *listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{network: n, address: memoryAddr(address), conns: make(chan net.Conn), closed: make(chan struct{})}
	n.listeners[address] = l
	return l
}

// dial connects from the host "caller".
func (n *network) dial(ctx context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.dials++
	n.mu.Unlock()
	if l == nil {
		return nil, errors.New("connection refused")
	}
	client, server := newPipe(memoryAddr("caller:1"), l.address)
	client.rate, server.rate = n.rate, n.rate
	select {
	case l.conns <- server:
		n.mu.Lock()
		defer n.mu.Unlock()
		n.conns = append(n.conns, client, server)
		return client, nil
	case <-l.closed:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// partition stops delivery on all existing connections.
func (n *network) partition() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.out.lose()
	}
}

// closeAll closes all connections.
func (n *network) closeAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.Close()
	}
}

type memoryAddr string

func (a memoryAddr) Network() string { return "memory" }

func (a memoryAddr) String() string { return string(a) }

type listener struct {
	network *network
	address memoryAddr
	conns   chan net.Conn
	closed  chan struct{}
	once    sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() {
		close(l.closed)
		l.network.mu.Lock()
		defer l.network.mu.Unlock()
		if l.network.listeners[string(l.address)] == l {
			delete(l.network.listeners, string(l.address))
		}
	})
	return nil
}

func (l *listener) Addr() net.Addr { return l.address }

// memoryBuffer is the number of unread bytes at which a write blocks.
const memoryBuffer = 256 << 10

// A memoryFlow is one direction of a connection.
type memoryFlow struct {
	mu      sync.Mutex // guards the fields below
	changed *sync.Cond
	bytes   []byte
	closed  bool // the writer closed; buffered data can still be read
	reset   bool // the reader closed; writes fail
	lost    bool // partitioned; written data is never delivered
	read    int  // bytes that have been read
}

func newFlow() *memoryFlow {
	f := &memoryFlow{}
	f.changed = sync.NewCond(&f.mu)
	return f
}

func (f *memoryFlow) set(flag *bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	*flag = true
	f.changed.Broadcast()
}

func (f *memoryFlow) lose() { f.set(&f.lost) }

// A memoryConn is one end of a connection.
type memoryConn struct {
	in, out                     *memoryFlow
	local, remote               memoryAddr
	readDeadline, writeDeadline *connDeadline
	rate                        int // bytes read per second
}

func newPipe(a, b memoryAddr) (client, server *memoryConn) {
	forth, back := newFlow(), newFlow()
	client = &memoryConn{in: back, out: forth, local: a, remote: b}
	server = &memoryConn{in: forth, out: back, local: b, remote: a}
	for _, c := range []*memoryConn{client, server} {
		c.readDeadline, c.writeDeadline = &connDeadline{flow: c.in}, &connDeadline{flow: c.out}
	}
	return client, server
}

func (c *memoryConn) Read(b []byte) (n int, err error) {
	if c.rate > 0 {
		defer func() { time.Sleep(time.Second * time.Duration(n) / time.Duration(c.rate)) }()
	}
	f := c.in
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		switch {
		case f.reset:
			return 0, net.ErrClosed
		case c.readDeadline.passed:
			return 0, os.ErrDeadlineExceeded
		case len(f.bytes) > 0 && !f.lost:
			n = copy(b, f.bytes)
			f.bytes, f.read = f.bytes[n:], f.read+n
			f.changed.Broadcast()
			return n, nil
		case f.closed && !f.lost:
			return 0, io.EOF
		}
		f.changed.Wait()
	}
}

func (c *memoryConn) Write(b []byte) (n int, err error) {
	f := c.out
	f.mu.Lock()
	defer f.mu.Unlock()
	for {
		switch {
		case f.closed || f.reset && !f.lost:
			return n, net.ErrClosed
		case c.writeDeadline.passed:
			return n, os.ErrDeadlineExceeded
		case len(b) == 0:
			return n, nil
		}
		if room := memoryBuffer - len(f.bytes); room > 0 {
			piece := b[:min(room, len(b))]
			f.bytes, b, n = append(f.bytes, piece...), b[len(piece):], n+len(piece)
			f.changed.Broadcast()
			continue
		}
		f.changed.Wait()
	}
}

func (c *memoryConn) Close() error {
	c.out.set(&c.out.closed)
	c.in.set(&c.in.reset)
	c.readDeadline.set(time.Time{})
	c.writeDeadline.set(time.Time{})
	return nil
}

func (c *memoryConn) LocalAddr() net.Addr { return c.local }

func (c *memoryConn) RemoteAddr() net.Addr { return c.remote }

func (c *memoryConn) SetDeadline(t time.Time) error {
	c.readDeadline.set(t)
	c.writeDeadline.set(t)
	return nil
}

func (c *memoryConn) SetReadDeadline(t time.Time) error {
	c.readDeadline.set(t)
	return nil
}

func (c *memoryConn) SetWriteDeadline(t time.Time) error {
	c.writeDeadline.set(t)
	return nil
}

// A connDeadline is a read or write deadline. The mutex of its flow guards it.
type connDeadline struct {
	flow   *memoryFlow
	timer  *time.Timer
	passed bool
}

func (l *connDeadline) set(t time.Time) {
	l.flow.mu.Lock()
	defer l.flow.mu.Unlock()
	if l.timer != nil {
		l.timer.Stop()
	}
	l.passed = false
	if t.IsZero() {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(time.Until(t), func() {
		l.flow.mu.Lock()
		defer l.flow.mu.Unlock()
		if l.timer == timer {
			l.passed = true
			l.flow.changed.Broadcast()
		}
	})
	l.timer = timer
}

// written returns the number of bytes delivered on all connections.
func (n *network) written() (sum int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.in.mu.Lock()
		sum += c.in.read
		c.in.mu.Unlock()
	}
	return sum
}

// open counts the connections that neither side has closed.
func (n *network) open() (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		c.in.mu.Lock()
		if !c.in.closed && !c.in.reset {
			count++
		}
		c.in.mu.Unlock()
	}
	return count / 2
}
