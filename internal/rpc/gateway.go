package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"lictor/internal/foundation/sys/socket"
	"lictor/internal/foundation/tlsconfig"
)

// Arguments of OpenGateway for WAN gossip. These values never appear on the wire, and a Mux delivers both as ProtocolGossip.
const (
	ProtocolGossipStream  byte = 0x40 + iota // one memberlist stream
	ProtocolGossipPackets                    // a long-lived connection for packets
)

// tlsHandshake is the first byte of a ClientHello, with which a connection through mesh gateways starts.
const tlsHandshake = 0x16

const alpnLictor = "lictor/rpc"

// gatewayProtocols holds the ALPN names in the order that a server prefers. Protocol 0 means that the preamble follows.
var gatewayProtocols = [...]struct {
	name               string
	protocol, listener byte
}{
	{alpnLictor, 0, 0},
	{"consul/rpc-multi", ProtocolConsulRPC, ProtocolConsulRPC},
	{"consul/rpc-grpc", ProtocolConsulGRPC, ProtocolConsulGRPC},
	{"consul/rpc-snapshot", ProtocolConsulSnapshot, ProtocolConsulSnapshot},
	{alpnConsulStream, ProtocolGossipStream, ProtocolGossip},
	{alpnConsulPackets, ProtocolGossipPackets, ProtocolGossip},
}

const (
	alpnConsulStream  = "consul/wan-gossip/stream"
	alpnConsulPackets = "consul/wan-gossip/packet"
)

// The steps at which OpenGateway fails. A timeout matches none of them.
var (
	ErrGatewayClosed = errors.New("connection closed during the TLS handshake: " +
		"the mesh gateway has no route to the server, or the server does not federate through gateways")
	ErrGatewayWrongName = errors.New("the certificate behind the mesh gateway lacks the datacenter's server name")
	ErrGatewayUntrusted = errors.New("the certificate behind the mesh gateway is not trusted")
	// ErrGatewayRefused is a TLS alert. With TLS 1.3, the refusal of a certificate is instead a tlsconfig.PeerAlert from the first read.
	ErrGatewayRefused = errors.New("the server behind the mesh gateway refused this server's certificate or protocol")
)

// ErrThroughGateway refuses a method that issues an agent's credentials.
var ErrThroughGateway = Errorf(PermissionDenied, "Permission denied: this RPC is not served through mesh gateways")

// OpenGateway performs the client's TLS handshake without a leading byte, so that mesh gateways can route it by c.ServerName.
// c must verify the datacenter. OpenGateway does not close conn on error.
//
// With protocol 0, the caller then writes Lictor's preamble. Otherwise protocol is ProtocolConsulRPC, ProtocolConsulGRPC,
// ProtocolConsulSnapshot, ProtocolGossipStream or ProtocolGossipPackets, and the content follows at once. The last two work with
// Lictor and Consul servers, and return a GatewayGossipConn.
func OpenGateway(ctx context.Context, conn net.Conn, c *tls.Config, protocol byte) (net.Conn, error) {
	gossip := protocol == ProtocolGossipStream || protocol == ProtocolGossipPackets
	c = c.Clone()
	c.NextProtos = nil
	for _, p := range gatewayProtocols {
		if p.protocol == protocol || (gossip && p.name == alpnLictor) {
			c.NextProtos = append(c.NextProtos, p.name)
		}
	}
	if len(c.NextProtos) == 0 {
		return nil, fmt.Errorf("%w %d for a mesh gateway", errProtocol, protocol)
	}
	if protocol == ProtocolConsulRPC {
		configureSocket(conn)
	}
	secure := tls.Client(conn, c)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, explainHandshake(err)
	}
	state := secure.ConnectionState()
	if state.NegotiatedProtocol == "" {
		return nil, fmt.Errorf("%w: it supports none of the ALPN protocols %q", ErrGatewayRefused, c.NextProtos)
	}
	if !gossip {
		return secure, nil
	}
	if state.NegotiatedProtocol == alpnLictor {
		deadline, _ := ctx.Deadline()
		if err := errors.Join(conn.SetWriteDeadline(deadline), WritePreamble(secure, ProtocolGossip, ""), conn.SetWriteDeadline(time.Time{})); err != nil {
			return nil, fmt.Errorf("send connection preamble: %w", err)
		}
	}
	return newGossipConn(secure, conn.RemoteAddr(), &state, dialedDatacenter(c.ServerName, state.PeerCertificates[0])), nil
}

// explainHandshake adds the step that failed to the error of a client's handshake.
func explainHandshake(err error) error {
	switch tlsconfig.Classify(err) {
	case tlsconfig.WrongName:
		return fmt.Errorf("%w: %w", ErrGatewayWrongName, err)
	case tlsconfig.Untrusted:
		return fmt.Errorf("%w: %w", ErrGatewayUntrusted, err)
	case tlsconfig.PeerAlert:
		return fmt.Errorf("%w: %w", ErrGatewayRefused, err)
	case tlsconfig.Closed, tlsconfig.Broken:
		return fmt.Errorf("%w: %w", ErrGatewayClosed, err)
	}
	return fmt.Errorf("TLS: %w", err)
}

// dialedDatacenter returns DC from the SNI [NODE.]server.DC.DOMAIN. A node or a domain may also have the label "server", so it takes
// the shortest server name that the certificate has.
func dialedDatacenter(sni string, leaf *x509.Certificate) string {
	labels := strings.Split(sni, ".")
	for i := len(labels) - 3; i >= 0; i-- {
		if labels[i] == "server" && leaf.VerifyHostname(strings.Join(labels[i:], ".")) == nil {
			return labels[i+1]
		}
	}
	return ""
}

// The reasons to refuse a connection that starts with a ClientHello.
var (
	errGateway            = errors.New("connection through a mesh gateway")
	errGatewayCertificate = fmt.Errorf("%w requires a server certificate", errGateway)
	errGatewayProtocol    = fmt.Errorf("%w asks for a protocol that is not served this way", errGateway)
)

// negotiateGateway accepts a connection whose first byte was tlsHandshake. The gateway's address grants nothing and shares no
// limit with other clients on its host: the connection has a name of its own until it is verified, and then its certificate's.
func (m *Mux) negotiateGateway(ctx context.Context, pending *cancelingConn, c *tls.Config) (*acceptedConn, error) {
	remote := pending.RemoteAddr()
	conn := rename(&peekedConn{Conn: pending.Conn, peeked: []byte{tlsHandshake}}, "gateway "+socket.HostOf(remote))
	pending = &cancelingConn{Conn: conn, cancel: pending.cancel}
	if !m.track(pending) {
		return nil, fmt.Errorf("%w: %w", errGateway, net.ErrClosed)
	}
	defer m.untrack(pending)
	var datacenter string
	c = m.gatewayConfig(c, &datacenter)
	secure, err := m.handshakes.handshake(ctx, conn, c)
	if _, unverified := errors.AsType[*tls.CertificateVerificationError](err); unverified {
		return nil, fmt.Errorf("%w: %w", errGatewayCertificate, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errGateway, err)
	}
	state := secure.ConnectionState()
	a, err := m.readGatewayProtocol(secure, state.NegotiatedProtocol)
	if err != nil {
		return nil, err
	}
	a.peer = Peer{Address: identityOf(&state, datacenter), Encrypted: true, Gateway: true}
	a.conn = rename(secure, a.peer.Address)
	if a.protocol == ProtocolGossip {
		a.conn = newGossipConn(secure, remote, &state, datacenter)
	}
	return a, nil
}

// gatewayConfig returns a copy of c that offers the registered protocols, accepts only servers, and stores the peer's datacenter.
func (m *Mux) gatewayConfig(c *tls.Config, datacenter *string) *tls.Config {
	c = queueAfterHello(c)
	c.NextProtos, c.ClientAuth = nil, tls.RequireAndVerifyClientCert
	for _, p := range gatewayProtocols {
		if p.name == alpnLictor || m.listeners[p.listener] != nil {
			c.NextProtos = append(c.NextProtos, p.name)
		}
	}
	c.VerifyConnection = func(state tls.ConnectionState) (err error) {
		*datacenter, err = m.limits.Security.GatewayPeer(&state)
		if err != nil {
			return &tls.CertificateVerificationError{Err: err}
		}
		return nil
	}
	return c
}

// readGatewayProtocol finds the listener by the ALPN name, or by the preamble that follows it. It never selects Raft.
func (m *Mux) readGatewayProtocol(conn net.Conn, alpn string) (_ *acceptedConn, err error) {
	a := &acceptedConn{}
	if alpn != alpnLictor {
		for _, p := range gatewayProtocols {
			if p.name == alpn {
				a.protocol = p.listener
				return a, nil
			}
		}
		return nil, fmt.Errorf("%w: no ALPN name", errGatewayProtocol)
	}
	if a.protocol, err = readProtocol(conn); err != nil {
		return nil, fmt.Errorf("%w: %w", errGateway, err)
	}
	allowed := a.protocol == ProtocolCalls || a.protocol == ProtocolBulk || a.protocol == ProtocolGossip
	if !allowed || m.listeners[a.protocol] == nil {
		return nil, fmt.Errorf("%w: protocol %d", errGatewayProtocol, a.protocol)
	}
	if a.id, err = readNodeID(conn); err != nil {
		return nil, fmt.Errorf("%w: %w", errGateway, err)
	}
	return a, nil
}

// identityOf names a verified server by its datacenter and the serial number of its certificate.
func identityOf(state *tls.ConnectionState, datacenter string) string {
	return fmt.Sprintf("server.%.64s/%.40s", datacenter, state.PeerCertificates[0].SerialNumber.Text(16))
}

// IsGatewayPeer reports whether a Peer.Address is that of a server which connected through mesh gateways.
func IsGatewayPeer(address string) bool { return strings.HasPrefix(address, "server.") }

// A renamedConn reports another remote host than its socket. Limits and statistics count by that host.
type renamedConn struct {
	net.Conn
	remote net.Addr
}

func rename(conn net.Conn, host string) net.Conn { return &renamedConn{conn, namedAddr(host)} }

func (c *renamedConn) RemoteAddr() net.Addr { return c.remote }

// A namedAddr is a host that is not an IP address.
type namedAddr string

func (namedAddr) Network() string  { return "tcp" }
func (a namedAddr) String() string { return net.JoinHostPort(string(a), "0") }

// A GatewayGossipConn is a gossip connection through mesh gateways, accepted or opened. Its RemoteAddr is a gateway's.
type GatewayGossipConn struct {
	renamedConn
	consulPackets        bool
	identity, datacenter string
}

func newGossipConn(conn net.Conn, remote net.Addr, state *tls.ConnectionState, datacenter string) *GatewayGossipConn {
	return &GatewayGossipConn{renamedConn{conn, remote}, state.NegotiatedProtocol == alpnConsulPackets, identityOf(state, datacenter), datacenter}
}

// ConsulPackets reports whether the connection carries packets in Consul's framing: each follows its length in four bytes, and there
// is neither a first byte nor an acknowledgement.
func (c *GatewayGossipConn) ConsulPackets() bool { return c.consulPackets }

// PeerIdentity identifies the peer's verified certificate, which several servers may share. It is the key for limits.
func (c *GatewayGossipConn) PeerIdentity() string { return c.identity }

// PeerDatacenter returns the datacenter in the peer's verified certificate. If an accepted peer's certificate names several, it is
// the first other than this server's.
func (c *GatewayGossipConn) PeerDatacenter() string { return c.datacenter }
