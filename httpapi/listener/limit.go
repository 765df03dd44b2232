// Package listener provides per-client connection limits, TLS handshakes and write coalescing for the HTTP API.
package listener

import (
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/linger"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/sys/socket"
)

// ConnLimiter limits connections per client address. An address at its limit gets further connections for one request each, while
// fewer than the limit are busy, so that a program that leaks idle connections cannot lock out its host. Those further connections
// are always busy, so an address holds at most twice the limit. No idle connection is closed: its client may be about to send.
// An address gets a further connection only while more file descriptors are free than it holds, so that it cannot lock out others.
type ConnLimiter struct {
	max      atomic.Int64 // 0 means no limit
	log      *slog.Logger
	problems *problem.Tracker
	warnings *ratelimit.Throttle // by client address
	closed   linger.Group

	mu        sync.Mutex // guards the fields below
	addresses map[string]*address
	conns     map[net.Conn]*connection // by the connection beneath TLS
}

// A limitListener rejects excess connections with status 429.
type limitListener struct {
	net.Listener
	limiter *ConnLimiter
}

// tooManyAdvice says how to fix a refusal.
const tooManyAdvice = "raise limits.http_max_conns_per_client if the address is a load balancer or proxy, whose clients all count as one"

// tooManyResponse returns the response for a client that exceeds the limit.
func tooManyResponse() []byte {
	const body = "Too many concurrent connections from your address: " + tooManyAdvice + "\n"
	return fmt.Appendf(nil, "HTTP/1.1 429 Too Many Requests\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\n"+
		"Retry-After: 1\r\nConnection: close\r\n\r\n%s", len(body), body)
}

// Accept returns the next connection that the limiter admits.
func (l *limitListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil || l.limiter.acquire(conn) != nil {
			return conn, err
		}
		conn.SetWriteDeadline(time.Now().Add(time.Second))
		conn.Write(tooManyResponse())
		conn.Close()
	}
}

// SetLimit changes the limit for new connections.
func (c *ConnLimiter) SetLimit(n int) { c.max.Store(int64(max(n, 0))) }

// acquire counts a connection. It returns nil if the connection must be refused, and reports an address that is at its limit.
func (c *ConnLimiter) acquire(conn net.Conn) *connection {
	tracked := &connection{limiter: c, host: hostOf(conn), descriptor: descriptorOf(conn), started: make(chan struct{})}
	host, limit := tracked.host, int(c.max.Load())
	if !c.add(conn, tracked, limit) {
		c.problems.Refuse(problem.ConnectionLimit, host, fmt.Errorf("limits.http_max_conns_per_client is %d: %s", limit, tooManyAdvice))
		return nil
	}
	if tracked.oneRequest && c.warnings.Allow(host) {
		c.log.Warn("limited an HTTP connection to one request because its address has too many: look for a program that leaks idle connections, or "+
			tooManyAdvice, "from", host, "limit", limit)
	}
	return tracked
}

func (c *ConnLimiter) add(conn net.Conn, tracked *connection, limit int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	from := c.addresses[tracked.host]
	if from == nil {
		from = new(address)
		c.addresses[tracked.host] = from
	}
	// Reads whose clients have closed have a limit of their own, so that they cannot lock out the retries.
	open := from.conns - c.closed.Reads(tracked.host)
	tracked.oneRequest = limit > 0 && open >= limit
	if tracked.oneRequest && (open-int(from.idle.Load()) >= limit || socket.FreeDescriptors(conn, socket.Client) <= open) {
		return false
	}
	from.conns++
	tracked.from, c.conns[conn] = from, tracked
	tracked.uses.Store(1)
	return true
}

// release uncounts a connection that was never served.
func (c *ConnLimiter) release(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.conns, conn)
	c.remove(hostOf(conn))
}

// remove uncounts a connection. The caller holds c.mu.
func (c *ConnLimiter) remove(host string) {
	if c.addresses[host].conns--; c.addresses[host].conns == 0 {
		delete(c.addresses, host)
	}
}

func hostOf(conn net.Conn) string {
	host, _, err := net.SplitHostPort(conn.RemoteAddr().String())
	if err != nil {
		return conn.RemoteAddr().String() // a unix socket: all its clients count together
	}
	return host
}

// NewConnLimiter allows n connections per client address. Zero means no limit.
func NewConnLimiter(n int, log *slog.Logger, problems *problem.Tracker) *ConnLimiter {
	c := &ConnLimiter{log: log, problems: problems, warnings: ratelimit.NewThrottle(time.Minute),
		addresses: map[string]*address{}, conns: map[net.Conn]*connection{}}
	c.SetLimit(n)
	return c
}

// Wrap applies the limit to a plaintext listener.
func (c *ConnLimiter) Wrap(l net.Listener) net.Listener { return &limitListener{l, c} }

// Counts returns the number of open connections by client address.
func (c *ConnLimiter) Counts() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := map[string]int{}
	for host, from := range c.addresses {
		counts[host] = from.conns
	}
	return counts
}
