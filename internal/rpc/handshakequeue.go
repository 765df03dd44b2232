package rpc

import (
	"context"
	"crypto/tls"
	"net"
	"runtime"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/foundation/sys/socket"
)

// lateHandshake is the wait after which a handshake is unlikely to finish before its client gives up.
const lateHandshake = defaultDialTimeout / 2

// A handshakeQueue runs the cryptography of incoming TLS handshakes in the fair queue. DESIGN.md has the reasons.
type handshakeQueue struct {
	cpu      *fairqueue.Queue
	starts   *fairqueue.Semaphore // held while responding to a ClientHello
	isServer func(host string) bool
}

// QueueHandshakes makes TLS handshakes take turns in cpu, except those from the hosts of servers. Call it before Serve.
func (m *Mux) QueueHandshakes(cpu *fairqueue.Queue, isServer func(host string) bool) {
	m.handshakes = &handshakeQueue{cpu: cpu, starts: fairqueue.NewSemaphore(int64(runtime.GOMAXPROCS(0)), 0), isServer: isServer}
	s := &m.limits.Security
	s.Incoming, s.Unauthenticated = queueAfterHello(s.Incoming), queueAfterHello(s.Unauthenticated)
}

// QueuedHandshake returns the server's TLS handshake for another port, which shares the queue of QueueHandshakes. Only ctx ends its wait.
func (m *Mux) QueuedHandshake(ctx context.Context, c *tls.Config) func(net.Conn) (*tls.Conn, error) {
	c = queueAfterHello(c)
	return func(conn net.Conn) (*tls.Conn, error) { return m.handshakes.handshake(ctx, conn, c) }
}

// queueAfterHello returns a copy of c, which may be nil, in which a queuedConn waits once its ClientHello is complete.
func queueAfterHello(c *tls.Config) *tls.Config {
	if c == nil {
		return nil
	}
	queued := c.Clone()
	queued.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if conn, ok := hello.Conn.(*queuedConn); ok {
			if err := conn.start(); err != nil {
				return nil, err
			}
		}
		if c.GetConfigForClient == nil {
			return nil, nil
		}
		return c.GetConfigForClient(hello)
	}
	return queued
}

// handshake performs the server's TLS handshake. ctx limits its wait to start. If q is nil, it does not wait.
func (q *handshakeQueue) handshake(ctx context.Context, conn net.Conn, c *tls.Config) (*tls.Conn, error) {
	if q != nil && !q.isServer(socket.HostOf(conn.RemoteAddr())) {
		queued := &queuedConn{Conn: conn, queue: q, ctx: ctx}
		defer queued.finish()
		conn = queued
	}
	secure := tls.Server(conn, c)
	return secure, secure.Handshake()
}

// awaitStart acquires one of q.starts, and returns its holder. Hosts take turns, and all late handshakes count as one host.
func (q *handshakeQueue) awaitStart(ctx context.Context, host string) (fairqueue.Caller, error) {
	timely, cancel := context.WithTimeout(ctx, lateHandshake)
	defer cancel()
	if caller := (fairqueue.Caller{Source: host}); q.starts.Acquire(timely, caller, 1) == nil {
		return caller, nil
	}
	var late fairqueue.Caller
	return late, q.starts.Acquire(ctx, late, 1)
}

// turn waits for a seat. All handshakes together get the share of one caller.
func (q *handshakeQueue) turn() (end func()) {
	return q.cpu.Turn(fairqueue.Caller{Source: "TLS handshakes", Lane: fairqueue.Agents})
}

// A queuedConn holds a seat while its handshake computes, and nothing during I/O. Its fields do not change after finish.
type queuedConn struct {
	net.Conn
	queue   *handshakeQueue
	ctx     context.Context
	started bool   // set between start and finish
	release func() // nil unless it holds a seat
}

func (c *queuedConn) start() error {
	caller, err := c.queue.awaitStart(c.ctx, socket.HostOf(c.RemoteAddr()))
	if err != nil {
		return err
	}
	endTurn := c.queue.turn()
	c.started, c.release = true, func() {
		endTurn()
		c.queue.starts.Release(caller, 1)
	}
	return nil
}

func (c *queuedConn) leaveSeat() {
	if c.release != nil {
		c.release()
		c.release = nil
	}
}

func (c *queuedConn) finish() {
	c.leaveSeat()
	c.started, c.ctx = false, nil
}

func (c *queuedConn) Read(p []byte) (int, error) {
	c.leaveSeat()
	n, err := c.Conn.Read(p)
	if c.started && err == nil {
		c.release = c.queue.turn()
	}
	return n, err
}

func (c *queuedConn) Write(p []byte) (int, error) {
	c.leaveSeat()
	return c.Conn.Write(p)
}
