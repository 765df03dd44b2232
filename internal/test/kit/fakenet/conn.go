package fakenet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// link holds both ends of a connection.
type link struct{ near, far *Conn }

// Conn is one end of a connection.
type Conn struct {
	link          *link
	host          *Host
	local, remote netip.AddrPort
	in, out       *stream

	// The network's mu guards the fields below.
	closed      bool
	discard     bool  // Close drops undelivered data and resets the peer
	failed      error // why the connection broke
	read, write deadline
}

// newLink creates a connection. The caller holds mu.
func newLink(a, b *Host, from, to netip.AddrPort) (near, far *Conn) {
	near = &Conn{host: a, local: from, remote: to}
	far = &Conn{host: b, local: to, remote: from}
	forward, back := newStream(a.net, near, far), newStream(a.net, far, near)
	near.in, near.out, far.in, far.out = back, forward, forward, back
	l := &link{near, far}
	for _, c := range []*Conn{near, far} {
		c.link = l
		c.read.wake, c.write.wake = c.in.readable, c.out.writable
		c.host.conns[c] = struct{}{}
	}
	a.net.links[l] = struct{}{}
	return near, far
}

// Read blocks until data is available, the connection ends or the deadline passes.
func (c *Conn) Read(b []byte) (int, error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	for {
		switch {
		case c.closed:
			return 0, c.opError("read", net.ErrClosed)
		case c.read.passed():
			return 0, c.opError("read", os.ErrDeadlineExceeded)
		case len(b) == 0:
			return 0, nil
		case c.in.inbox.Len() > 0:
			n, err := c.in.inbox.Read(b)
			c.in.held -= n
			c.in.writable.Broadcast()
			return n, err
		case c.failed != nil:
			return 0, c.opError("read", c.failed)
		case c.in.end != nil:
			return 0, io.EOF
		}
		c.in.readable.Wait()
	}
}

// Write sends b. It blocks while the send window is full.
func (c *Conn) Write(b []byte) (int, error) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	sent := 0
	for {
		switch {
		case c.closed:
			return sent, c.opError("write", net.ErrClosed)
		case c.failed != nil:
			return sent, c.opError("write", c.failed)
		case c.write.passed():
			return sent, c.opError("write", os.ErrDeadlineExceeded)
		case sent == len(b):
			return sent, nil
		}
		if free := min(window-c.out.held, len(b)-sent, maxSegment); free > 0 {
			c.out.send(segment{data: append([]byte(nil), b[sent:sent+free]...)})
			sent += free
			continue
		}
		c.out.writable.Wait()
	}
}

func (c *Conn) opError(op string, err error) error {
	if errno := syscall.Errno(0); errors.As(err, &errno) {
		err = os.NewSyscallError(op, errno)
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: err}
}

// Close closes the connection. Data already written is still delivered. Closing twice is an error.
func (c *Conn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.opError("close", net.ErrClosed)
	}
	if c.discard {
		c.abort(false)
		return nil
	}
	c.closed = true
	if c.failed == nil {
		c.out.send(segment{end: io.EOF})
	}
	c.finish()
	return nil
}

// SetLinger with 0 makes Close drop the data that has not been delivered, and reset the peer.
func (c *Conn) SetLinger(seconds int) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.discard = seconds == 0
	return nil
}

// abort closes a connection without delivering its data. It resets the peer unless silently is set. The caller holds mu.
func (c *Conn) abort(silently bool) {
	if c.closed {
		return
	}
	c.closed = true
	if c.failed == nil && !silently {
		c.out.drop()
		c.out.send(segment{end: syscall.ECONNRESET})
	}
	c.finish()
}

// fail breaks the connection at this end. The caller holds mu.
func (c *Conn) fail(err error) {
	if c.failed == nil {
		c.failed = err
	}
	c.out.drop()
	c.finish()
}

// finish wakes readers and writers after this end has closed or failed, and removes the link once both ends have. The caller holds
// mu.
func (c *Conn) finish() {
	c.in.readable.Broadcast()
	c.out.writable.Broadcast()
	if c.closed {
		c.read.set(time.Time{})
		c.write.set(time.Time{})
		delete(c.host.conns, c)
	}
	for _, end := range []*Conn{c.link.near, c.link.far} {
		if !end.closed && end.failed == nil {
			return
		}
	}
	delete(c.host.net.links, c.link)
	c.in.drop()
	c.out.drop()
}

// LocalAddr returns this end's address.
func (c *Conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.local) }

// RemoteAddr returns the other end's address.
func (c *Conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error { return c.setDeadlines(t, &c.read, &c.write) }

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.setDeadlines(t, &c.read) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.setDeadlines(t, &c.write) }

func (c *Conn) setDeadlines(t time.Time, deadlines ...*deadline) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.closed {
		return c.opError("set", net.ErrClosed)
	}
	for _, d := range deadlines {
		d.set(t)
	}
	return nil
}

// deadline wakes blocked calls when its time passes. The network's mu guards it.
type deadline struct {
	at    time.Time
	timer *time.Timer
	wake  *sync.Cond
}

func (d *deadline) passed() bool { return !d.at.IsZero() && !time.Now().Before(d.at) }

func (d *deadline) set(t time.Time) {
	d.at = t
	if d.timer != nil {
		d.timer.Stop()
		d.timer = nil
	}
	if wait := time.Until(t); !t.IsZero() && wait > 0 {
		d.timer = time.AfterFunc(wait, d.wake.Broadcast)
	}
	d.wake.Broadcast()
}
