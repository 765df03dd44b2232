package listener

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"lictor/internal/foundation/linger"
)

// An address holds the connections and writes of one client address.
type address struct {
	idle atomic.Int32 // connections without uses; atomic, so that a read takes no lock

	// ConnLimiter.mu guards the fields below.
	conns     int
	unstarted []*connection // whose first request has not begun, in the order of accepting
	writes    []*Request    // in flight, oldest first
}

// A connection counts towards the limit until it is closed and its writes have ended.
type connection struct {
	limiter    *ConnLimiter
	host       string
	from       *address
	descriptor int           // -1 if unknown
	started    chan struct{} // closed when it leaves from.unstarted
	start      sync.Once
	oneRequest bool // it was admitted beyond the limit

	// uses counts the reasons to be busy: the wait for the first request, each request in flight, and being closed.
	// A connection for one request never gives up the first.
	uses atomic.Int32
	used atomic.Bool // a request has begun

	// ConnLimiter.mu guards the fields below.
	writes           int
	closed, released bool
}

type connectionKey struct{}

// ConnContext prepares a connection for Begin. It must be set as http.Server.ConnContext.
func (c *ConnLimiter) ConnContext(ctx context.Context, conn net.Conn) context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	tracked := c.conns[beneathTLS(conn)]
	tracked.from.unstarted = append(tracked.from.unstarted, tracked)
	return context.WithValue(ctx, connectionKey{}, tracked)
}

// ConnState releases finished connections. It must be set as http.Server.ConnState.
func (c *ConnLimiter) ConnState(conn net.Conn, state http.ConnState) {
	if state != http.StateClosed && state != http.StateHijacked {
		return
	}
	conn = beneathTLS(conn)
	c.mu.Lock()
	tracked := c.conns[conn]
	delete(c.conns, conn)
	tracked.addUse()
	tracked.closed = true
	tracked.releaseIfUnused()
	c.mu.Unlock()
	tracked.markStarted()
}

func beneathTLS(conn net.Conn) net.Conn {
	if secure, ok := conn.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return conn
}

func (c *connection) addUse() {
	if c.uses.Add(1) == 1 {
		c.from.idle.Add(-1)
	}
}

func (c *connection) endUse() {
	if c.uses.Add(-1) == 0 {
		c.from.idle.Add(1)
	}
}

// releaseIfUnused needs ConnLimiter.mu. Only an HTTP/2 connection closes before its handlers return.
func (c *connection) releaseIfUnused() {
	if c.closed && c.writes == 0 && !c.released {
		c.released = true
		c.limiter.remove(c.host)
	}
}

func (c *connection) markStarted() {
	c.start.Do(func() {
		c.limiter.mu.Lock()
		defer c.limiter.mu.Unlock()
		c.from.unstarted = slices.DeleteFunc(c.from.unstarted, func(other *connection) bool { return other == c })
		close(c.started)
	})
}

// awaitEarlier blocks until the earlier connections that the client may have closed have begun their requests, because their
// goroutines run in any order. They need nothing more from the network, unless they are writing an error that nobody reads.
func (c *connection) awaitEarlier() {
	c.limiter.mu.Lock()
	earlier := c.from.unstarted
	if i := slices.Index(earlier, c); i >= 0 {
		earlier = earlier[:i]
	}
	earlier = closedOf(earlier, func(other *connection) int { return other.descriptor }, bufferedBody/2)
	c.limiter.mu.Unlock()
	for _, other := range earlier {
		select {
		case <-other.started:
		case <-time.After(linger.Grace):
			other.markStarted()
		}
	}
}

func descriptorOf(conn net.Conn) int {
	descriptor := -1
	switch conn := conn.(type) {
	case interface{ NetConn() net.Conn }:
		return descriptorOf(conn.NetConn())
	case syscall.Conn:
		if raw, err := conn.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { descriptor = int(fd) }) // fails only if it is closed
		}
	}
	return descriptor
}
