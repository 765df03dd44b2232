package enroll

import (
	"context"
	"crypto/x509"
	"net"
	"slices"
	"strconv"
	"time"

	"lictor/internal/enrollment"
)

// Servers verify a client agent's address by the source of its connection. So the agent bypasses load balancers where it can, and
// also connects from its advertised address if that is not the default source. A server's claim needs no verification.

// directTimeout limits each attempt to bypass a load balancer. Two leave most of callTimeout for the request.
const directTimeout = 1500 * time.Millisecond

// A serverConn is a TLS connection to a verified server.
type serverConn struct {
	net.Conn
	leaf    *x509.Certificate
	pinned  bool // the join token verifies the server
	proxied bool // see enrollment.Request
}

// connectDirectly is connect, but prefers the own address of the server that responds.
func (h *Host) connectDirectly(ctx context.Context, q *request, address string) (*serverConn, error) {
	conn, err := h.connect(ctx, q, address)
	if err != nil || q.args.Role == enrollment.RoleServer {
		return conn, err
	}
	candidates := h.directAddresses(conn.leaf, address)
	if len(candidates) == 0 {
		return conn, nil
	}
	conn.Close() // the server would not wait for its request
	for _, direct := range candidates {
		attempt, cancel := context.WithTimeout(ctx, directTimeout)
		conn, err = h.connect(attempt, q, direct)
		if cancel(); err == nil {
			return conn, nil
		}
	}
	if conn, err = h.connect(ctx, q, address); err == nil {
		conn.proxied = true
	}
	return conn, err
}

// directAddresses returns where the server with this certificate may listen, or nil if dialed is not known to be a detour.
// A certificate lists loopback, then the server's own address, and then those of its join token, which may be a load balancer's.
func (h *Host) directAddresses(leaf *x509.Certificate, dialed string) []string {
	host, port, _ := net.SplitHostPort(dialed)
	i := slices.IndexFunc(leaf.IPAddresses, func(ip net.IP) bool { return !ip.Equal(net.IPv4(127, 0, 0, 1)) && !ip.Equal(net.IPv6loopback) })
	known := slices.ContainsFunc(h.state.Load().Response.Servers, func(s enrollment.ServerAddress) bool { return s.RPC == dialed })
	if known || i < 0 || leaf.IPAddresses[i].Equal(net.ParseIP(host)) {
		return nil
	}
	own := leaf.IPAddresses[i].String()
	return slices.Compact([]string{net.JoinHostPort(own, strconv.Itoa(h.cfg.Settings().Network.Ports.Server)), net.JoinHostPort(own, port)})
}

func (h *Host) dial(ctx context.Context, q *request, address string) (net.Conn, error) {
	if q.source.IsValid() {
		return h.cfg.DialFrom(ctx, q.source, address)
	}
	return h.cfg.Dial(ctx, address)
}

// hasOtherSource reports whether fromAdvertised could verify another address than conn has.
func (h *Host) hasOtherSource(q *request, conn net.Conn) bool {
	local, _, _ := net.SplitHostPort(conn.LocalAddr().String())
	return q.args.Role == enrollment.RoleClient && !q.source.IsValid() && net.ParseIP(q.args.Address) != nil && local != q.args.Address
}

// fromAdvertised returns a copy of q that is sent from the advertised address.
func (h *Host) fromAdvertised(q request) *request {
	q.source = h.cfg.Settings().Network.Endpoints.Advertise
	return &q
}
