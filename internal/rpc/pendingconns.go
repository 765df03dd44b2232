package rpc

import (
	"net"

	"lictor/internal/foundation/sys/socket"
)

// pendingConns holds the connections whose preamble has not arrived, oldest first for each host. At the limit the oldest is closed,
// so silent connections cannot lock out other clients on the same host. Mux.mu guards it.
type pendingConns struct {
	limit  int
	byHost map[string][]net.Conn
}

func (p *pendingConns) add(conn net.Conn) {
	if p.byHost == nil {
		p.byHost = map[string][]net.Conn{}
	}
	host := socket.HostOf(conn.RemoteAddr())
	conns := append(p.byHost[host], conn)
	if len(conns) > p.limit {
		conns[0].Close()
		conns[0] = nil
		conns = conns[1:]
	}
	p.byHost[host] = conns
}

func (p *pendingConns) remove(conn net.Conn) {
	host := socket.HostOf(conn.RemoteAddr())
	conns := p.byHost[host]
	for i, c := range conns {
		if c == conn {
			conns = append(conns[:i], conns[i+1:]...)
			break
		}
	}
	if p.byHost[host] = conns; len(conns) == 0 {
		delete(p.byHost, host)
	}
}

func (p *pendingConns) close() {
	for _, conns := range p.byHost {
		for _, conn := range conns {
			conn.Close()
		}
	}
}

// A cancelingConn ends its wait in the handshakeQueue when it is closed.
type cancelingConn struct {
	net.Conn
	cancel func()
}

func (c *cancelingConn) Close() error {
	c.cancel()
	return c.Conn.Close()
}
