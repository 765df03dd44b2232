package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/sys/socket"
)

// Security is the TLS policy of a Mux. The zero value accepts plaintext and trusts every peer.
type Security struct {
	// Incoming configures TLS connections. If it is nil, they are refused.
	Incoming *tls.Config
	// Unauthenticated configures TLS connections from agents that have no certificate yet. If it is nil, they are refused.
	Unauthenticated *tls.Config
	// Required is called for each connection and reports whether plaintext is refused. Nil allows plaintext.
	Required func() bool
	// Server returns an error unless the peer is a server, which Raft requires. The state is nil for plaintext. If Server is nil,
	// every peer counts as a server.
	Server func(*tls.ConnectionState) error
	// Gossip returns an error unless the TLS peer may gossip on this port. Nil refuses every peer.
	Gossip func(*tls.ConnectionState) error
	// Gateway is called for each connection that starts with a ClientHello, as those through mesh gateways do. It returns the
	// certificate and the client CAs, without GetConfigForClient. Nil, or a nil result, refuses the connection.
	Gateway func() *tls.Config
	// GatewayPeer returns the datacenter of such a connection's peer, or an error unless it is a server. Gateway requires it.
	GatewayPeer func(*tls.ConnectionState) (datacenter string, err error)
}

// A Peer describes the remote end of an accepted connection.
type Peer struct {
	Address string // host, without the port; with Gateway, a name for the certificate
	// ClientName is the node name that a client agent reports, for statistics. It is "" for servers and Consul agents.
	ClientName string
	// Server is set if the peer proved to be a server, or if no proof is required.
	Server bool
	// Unauthenticated is set if the peer connected without a certificate in order to request one.
	Unauthenticated bool
	// Encrypted is set if the connection uses TLS.
	Encrypted bool
	// Gateway is set if the peer is a server of any datacenter that connected through mesh gateways. Server is then never set.
	Gateway bool
}

var (
	errPlaintext = errors.New("connection is not encrypted, and tls.internal_rpc.verify_incoming is set")
	errNotServer = errors.New("Raft connections require a server certificate")
	errGossip    = errors.New("gossip on the RPC port requires TLS with a server certificate")

	// A join without a gossip key starts with the same byte as ProtocolGossip.
	errPlainGossip = problem.WithAdvice(errors.New("the peer sent gossip to the RPC port, instead of the gossip port"),
		"Correct the port in that agent's retry_join or retry_join_wan, or omit it. The gossip port is 8301 by default, and 8302 between datacenters.")
)

// An acceptedConn is a connection with the contents of its preamble.
type acceptedConn struct {
	conn     net.Conn
	protocol byte
	id       string
	peer     Peer
}

// negotiate reads the preamble, performs the TLS handshake if requested, and applies the TLS policy. The caller sets the deadline.
func (m *Mux) negotiate(ctx context.Context, pending *cancelingConn) (*acceptedConn, error) {
	s, conn := &m.limits.Security, pending.Conn
	first, err := readProtocol(conn)
	if err != nil {
		return nil, err
	}
	if first == tlsHandshake && s.Gateway != nil {
		if c := s.Gateway(); c != nil {
			m.untrack(pending)
			return m.negotiateGateway(ctx, pending, c)
		}
	}
	peeked := &peekedConn{Conn: conn}
	if consul, err := isConsul(first, peeked); err != nil {
		return nil, err
	} else if consul {
		return m.negotiateConsul(ctx, first, peeked)
	}
	a := &acceptedConn{conn: peeked, protocol: first}
	var state *tls.ConnectionState
	switch {
	case first == protocolTLS && s.Incoming != nil:
		state, err = a.encrypt(ctx, m.handshakes, s.Incoming)
	case first == protocolUnauthenticated && s.Unauthenticated != nil:
		a.peer.Unauthenticated = true
		state, err = a.encrypt(ctx, m.handshakes, s.Unauthenticated)
	case s.required():
		return nil, errPlaintext
	}
	if err != nil {
		return nil, err
	}
	if m.listeners[a.protocol] == nil || a.protocol >= ProtocolConsulRPC || a.peer.Unauthenticated && a.protocol != ProtocolCalls {
		return nil, unknownProtocol(a.protocol)
	}
	var serverErr error
	if s.Server != nil {
		serverErr = s.Server(state)
	}
	a.peer.Address, a.peer.Encrypted = socket.HostOf(conn.RemoteAddr()), state != nil
	a.peer.Server = serverErr == nil && !a.peer.Unauthenticated
	if a.protocol == ProtocolRaft && !a.peer.Server {
		return nil, fmt.Errorf("%w: %w", errNotServer, serverErr)
	}
	if a.protocol == ProtocolGossip {
		if state == nil {
			return nil, errPlainGossip
		}
		if s.Gossip == nil {
			return nil, errGossip
		}
		if err := s.Gossip(state); err != nil {
			return nil, fmt.Errorf("%w: %w", errGossip, err)
		}
	}
	a.id, err = readNodeID(a.conn)
	if err == nil && state == nil && s.required() { // A reload may have changed the policy during the read.
		err = errPlaintext
	}
	if state == nil {
		a.conn = conn // readNodeID has consumed the peeked byte
	}
	if err == nil && a.protocol == ProtocolRaft {
		err = m.refuseConsulRaft(a)
	}
	return a, err
}

func (s *Security) required() bool { return s.Required != nil && s.Required() }

// encrypt performs the server's TLS handshake and reads the protocol byte inside TLS.
func (a *acceptedConn) encrypt(ctx context.Context, queue *handshakeQueue, c *tls.Config) (*tls.ConnectionState, error) {
	conn, err := queue.handshake(ctx, a.conn, c)
	if err != nil {
		return nil, err
	}
	if a.protocol, err = readProtocol(conn); err != nil {
		return nil, err
	}
	a.conn = conn
	state := conn.ConnectionState()
	return &state, nil
}

// Encrypt starts TLS on a dialed connection, before the preamble is written. It does not close conn on error. An unauthenticated
// agent has no certificate yet and may only request one.
func Encrypt(ctx context.Context, conn net.Conn, c *tls.Config, unauthenticated bool) (net.Conn, error) {
	first := protocolTLS
	if unauthenticated {
		first = protocolUnauthenticated
	}
	return startTLS(ctx, conn, c, first)
}

// startTLS writes the byte that announces TLS, and performs the client's handshake.
func startTLS(ctx context.Context, conn net.Conn, c *tls.Config, first byte) (net.Conn, error) {
	deadline, _ := ctx.Deadline()
	if err := conn.SetWriteDeadline(deadline); err != nil {
		return nil, err
	}
	if _, err := conn.Write([]byte{first}); err != nil {
		return nil, err
	}
	secure := tls.Client(conn, c)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	return secure, conn.SetWriteDeadline(time.Time{})
}

// A peerConn is a connection with the Peer that the Mux determined.
type peerConn struct {
	net.Conn
	peer Peer
}

// PeerOf returns the remote end of conn. A connection that did not come through a Mux is trusted as a server.
func PeerOf(conn net.Conn) Peer {
	if c, ok := conn.(*peerConn); ok {
		return c.peer
	}
	return Peer{Server: true}
}
