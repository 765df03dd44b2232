package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
)

// Transport is the protocol that carries a pool's gossip.
type Transport int

// The transports, from least to most strict. Two members use the stricter of their settings.
const (
	OverUDP Transport = iota // packets over UDP, and streams over TCP, on the pool's port
	OverTCP                  // packets and streams over TCP on the pool's port; no UDP socket
	OverTLS                  // packets and streams over TLS on the server RPC port; no gossip port
)

// transports holds the names used in configuration and tags.
var transports = [...]string{"udp", "tcp", "tls"}

// Transports lists the names of the transports.
func Transports() []string { return transports[:] }

// String returns the transport's name.
func (t Transport) String() string { return transports[t] }

// ParseTransport returns the transport with the given name, or OverUDP if the name is unknown.
func ParseTransport(name string) Transport {
	for i, candidate := range transports {
		if name == candidate {
			return Transport(i)
		}
	}
	return OverUDP
}

// TLSTransport carries gossip over TLS on a port that is shared with other protocols.
type TLSTransport struct {
	// Listener accepts connections whose peer has authenticated as a server. The pool closes it.
	Listener net.Listener
	// Dial connects to host:port and verifies that the peer is a server of the datacenter, or of any datacenter if that is "".
	Dial func(ctx context.Context, datacenter, address string) (net.Conn, error)
}

// A route describes how to reach a gossip address.
type route struct {
	transport  Transport
	to         netip.AddrPort // destination, which is the RPC port for OverTLS
	datacenter string         // empty if unknown
	member     bool           // the address belongs to a known member
}

// routeTo returns the route to addr. For a non-member it uses the local transport and takes the datacenter from the suffix of name.
func (a *admission) routeTo(addr netip.AddrPort, name string) route {
	if routes := a.routes.Load(); routes != nil {
		if r, ok := (*routes)[addr]; ok {
			return r
		}
	}
	r := route{transport: a.transport, to: addr}
	if i := strings.LastIndexByte(name, '.'); i >= 0 {
		r.datacenter = name[i+1:]
	}
	return r
}

// updateRoutes rebuilds the WAN routes after a member event. Failed members keep their routes for reconnects. The caller holds mu.
func (a *admission) updateRoutes(e Event) {
	if a.kind != WAN {
		return
	}
	name := e.Member.Name
	switch e.Type {
	case MemberJoin, MemberUpdate:
		a.members[name] = e.Member
	case MemberReap:
		delete(a.members, name)
	default:
		return
	}
	routes := make(map[netip.AddrPort]route, len(a.members))
	for _, m := range a.members {
		r := route{transport: max(a.transport, m.Meta.Transport), to: m.AddrPort(), datacenter: m.Meta.Datacenter, member: true}
		if r.transport == OverTLS && m.Meta.Ports.Server > 0 {
			r.to = netip.AddrPortFrom(m.AddrPort().Addr(), uint16(m.Meta.Ports.Server))
		}
		routes[m.AddrPort()] = r
	}
	a.routes.Store(&routes)
}

// dial opens a TCP or TLS connection, as the route requires.
func (t *netTransport) dial(ctx context.Context, r route) (net.Conn, error) {
	if r.transport != OverTLS {
		return t.net.Dial(ctx, r.to.String())
	}
	if t.tls == nil {
		return nil, fmt.Errorf("dial %s: member requires gossip over TLS, which is not configured on this agent", r.to)
	}
	return t.tls.Dial(ctx, r.datacenter, r.to.String())
}
