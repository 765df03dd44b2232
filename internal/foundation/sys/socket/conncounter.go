package socket

import (
	"math"
	"net"
	"sync"
)

// connsPerFreeDescriptor limits a host's connections to a Listener by the file descriptors that remain for others. One host is
// therefore refused when a ninth of the descriptors is left, and a host that holds fewer connections is refused later.
const connsPerFreeDescriptor = 8

// A ConnCounter counts and limits the open connections of each remote host.
type ConnCounter struct {
	mu       sync.Mutex // guards the fields below
	maxConns int        // per host; 0 means no limit
	open     map[string]int
}

// NewConnCounter allows maxConns connections per host. Zero means no limit. The clients of a Unix socket have no address, and no limit.
func NewConnCounter(maxConns int) *ConnCounter {
	return &ConnCounter{maxConns: maxConns, open: map[string]int{}}
}

// SetLimit changes the limit. It does not close open connections.
func (c *ConnCounter) SetLimit(maxConns int) {
	c.mu.Lock()
	c.maxConns = maxConns
	c.mu.Unlock()
}

// Admit returns conn wrapped so that it is counted until it is closed. If the host is at its limit, Admit closes conn and returns
// nil.
func (c *ConnCounter) Admit(conn net.Conn) net.Conn {
	admitted, _ := c.admit(conn, math.MaxInt)
	return admitted
}

// admit is like Admit, but also refuses a host that holds its share. atLimit reports whether the limit was the reason.
func (c *ConnCounter) admit(conn net.Conn, share int) (admitted net.Conn, atLimit bool) {
	client := HostOf(conn.RemoteAddr())
	_, isUnix := conn.(*net.UnixConn)
	c.mu.Lock()
	atLimit = !isUnix && c.maxConns > 0 && c.open[client] >= c.maxConns
	full := atLimit || c.open[client] >= share
	if !full {
		c.open[client]++
	}
	c.mu.Unlock()
	if full {
		conn.Close()
		return nil, atLimit
	}
	return &countedConn{Conn: conn, release: sync.OnceFunc(func() { c.release(client) })}, false
}

// Listener returns a listener that admits the connections of l. Even without a limit, it refuses the hosts that hold the most
// connections while file descriptors run short, so that other hosts and ports are still served. It reports each refusal to refused.
func (c *ConnCounter) Listener(l net.Listener, refused func(host string, atLimit bool)) net.Listener {
	return countingListener{l, c, refused}
}

type countingListener struct {
	net.Listener
	counter *ConnCounter
	refused func(host string, atLimit bool)
}

// Accept implements net.Listener.
func (l countingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		admitted, atLimit := l.counter.admit(conn, connsPerFreeDescriptor*FreeDescriptors(conn, Client))
		if admitted != nil {
			return admitted, nil
		}
		l.refused(HostOf(conn.RemoteAddr()), atLimit)
	}
}

func (c *ConnCounter) release(client string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[client]--; c.open[client] <= 0 {
		delete(c.open, client)
	}
}

// HostOf returns the address without its port.
func HostOf(a net.Addr) string {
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

// A countedConn releases its slot in a ConnCounter when it is closed.
type countedConn struct {
	net.Conn
	release func()
}

func (c *countedConn) Close() error {
	c.release()
	return c.Conn.Close()
}
