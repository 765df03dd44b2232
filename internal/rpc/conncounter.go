package rpc

import (
	"net"
	"sync"
)

// A connCounter counts and limits the open connections of each remote host.
type connCounter struct {
	mu       sync.Mutex // guards the fields below
	maxConns int        // per host; 0 means no limit
	open     map[string]int
}

// setLimit changes the limit. It does not close open connections.
func (c *connCounter) setLimit(maxConns int) {
	c.mu.Lock()
	c.maxConns = maxConns
	c.mu.Unlock()
}

// admit returns conn wrapped so that it is counted until it is closed. If the host is at its limit, admit closes conn and returns
// nil.
func (c *connCounter) admit(conn net.Conn) net.Conn {
	client := hostOf(conn.RemoteAddr())
	c.mu.Lock()
	full := c.maxConns > 0 && c.open[client] >= c.maxConns
	if !full {
		if c.open == nil {
			c.open = map[string]int{}
		}
		c.open[client]++
	}
	c.mu.Unlock()
	if full {
		conn.Close()
		return nil
	}
	return &countedConn{Conn: conn, release: sync.OnceFunc(func() { c.release(client) })}
}

func (c *connCounter) release(client string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[client]--; c.open[client] <= 0 {
		delete(c.open, client)
	}
}

// hostOf returns the address without its port.
func hostOf(a net.Addr) string {
	switch a := a.(type) {
	case nil:
		return ""
	case *net.TCPAddr:
		return a.AddrPort().Addr().Unmap().String()
	default:
		if host, _, err := net.SplitHostPort(a.String()); err == nil {
			return host
		}
		return a.String()
	}
}

// A countedConn releases its slot in a connCounter when it is closed.
type countedConn struct {
	net.Conn
	release func()
}

func (c *countedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
