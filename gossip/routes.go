package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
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
	to         netip.AddrPort // destination, which is the RPC port for OverTLS; with gateway, only the last resort, and may be zero
	datacenter string         // empty if unknown
	member     bool           // the address belongs to a known member
	gateway    bool           // use GatewayTransport.Dial
	node       string         // with gateway: the server's name, or "" for any server
}

// destination names the server for logs.
func (r route) destination() string {
	if r.gateway {
		return r.node + "." + r.datacenter
	}
	return r.to.String()
}

// A routeTable holds the routes to the WAN members. It is never modified.
type routeTable struct {
	direct   map[endpoint]route
	rpcAddrs map[string]netip.AddrPort // by name, of the members that have not left
	local    map[netip.AddrPort]bool   // the gossip addresses of this datacenter's live members
}

// routeTo returns the route to a member's key. For a non-member it uses the local transport and takes the datacenter from the suffix
// of name.
func (a *admission) routeTo(key endpoint, name string) route {
	if a.serves(key.datacenter) || (key.datacenter != "" && name == "."+key.datacenter) { // see anyServerOf
		return a.gatewayRoute(key, name)
	}
	if routes := a.routes.Load(); routes != nil {
		if r, ok := routes.direct[key]; ok {
			return r
		}
	}
	_, datacenter := splitName(name)
	return route{transport: a.transport, to: key.addr, datacenter: datacenter}
}

// gatewayRoute goes by name, as the gateways do.
func (a *admission) gatewayRoute(key endpoint, name string) route {
	r := route{transport: OverTLS, datacenter: key.datacenter, gateway: true}
	r.node, _ = splitName(name)
	if routes := a.routes.Load(); routes != nil {
		r.to, r.member = routes.rpcAddrs[name]
	}
	if !r.member && r.node != "" {
		r.to = netip.AddrPortFrom(key.addr.Addr(), a.rpcPort)
	}
	return r
}

// updateRoutes rebuilds the WAN routes after a member event. Failed members keep their routes for reconnects. The caller holds mu.
func (a *admission) updateRoutes(e Event) {
	if a.kind != WAN {
		return
	}
	switch name := e.Member.Name; {
	case e.Type == MemberJoin || e.Type == MemberUpdate:
		a.members[name] = e.Member
	case e.Type == MemberReap:
		delete(a.members, name)
	case a.gateways == nil:
		return
	case e.Type == MemberLeave:
		a.members[name] = e.Member
	}
	routes := &routeTable{map[endpoint]route{}, map[string]netip.AddrPort{}, map[netip.AddrPort]bool{}}
	for name, m := range a.members {
		rpcAddr := netip.AddrPortFrom(m.Addr, uint16(m.Meta.Ports.Server))
		r := route{transport: max(a.transport, m.Meta.Transport), to: m.AddrPort(), datacenter: m.Meta.Datacenter, member: true}
		if r.transport == OverTLS && m.Meta.Ports.Server > 0 {
			r.to = rpcAddr
		}
		at := a.endpointOf(name, m.AddrPort())
		for _, key := range at.keys() {
			routes.direct[key] = r
		}
		if m.Status != StatusLeft {
			routes.rpcAddrs[name] = rpcAddr
		}
		if _, alive := a.alive[name]; alive && at.datacenter == a.datacenter {
			routes.local[at.addr] = true
		}
	}
	a.routes.Store(routes)
}

// dial opens a connection for packets or for a stream, as the route requires.
func (t *netTransport) dial(ctx context.Context, r route, packets bool) (net.Conn, error) {
	switch {
	case r.gateway && r.to.Port() == 0:
		return t.admission.gateways.Dial(ctx, r.datacenter, r.node, "", packets)
	case r.gateway:
		return t.admission.gateways.Dial(ctx, r.datacenter, r.node, r.to.String(), packets)
	case r.transport != OverTLS:
		return t.net.Dial(ctx, r.to.String())
	case t.tls == nil:
		return nil, fmt.Errorf("dial %s: member requires gossip over TLS, which is not configured on this agent", r.to)
	}
	return t.tls.Dial(ctx, r.datacenter, r.to.String())
}

// dialPackets opens a connection for packetSenders. It tracks one through mesh gateways, so that watchGateways finds it.
func (t *netTransport) dialPackets(ctx context.Context, r route) (net.Conn, error) {
	conn, err := t.dial(ctx, r, true)
	if err != nil || !r.gateway {
		return conn, err
	}
	c := &trackedConn{Conn: conn, datacenter: r.datacenter, node: r.node, member: r.member}
	if !t.track(c) {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	return c, nil
}
