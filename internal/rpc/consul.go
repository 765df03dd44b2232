package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"lictor/internal/foundation/sys/socket"
)

// Arguments of Mux.Protocol for connections from Consul agents. These values never appear on the wire.
const (
	ProtocolConsulRPC       byte = 0x80 + iota // a yamux session
	ProtocolConsulSnapshot                     // one snapshot save or restore
	ProtocolConsulBootstrap                    // RPCs inside TLS without a client certificate
	ProtocolConsulGRPC                         // HTTP/2
)

// The first byte of a connection from a Consul agent.
const (
	consulRaft      = 1
	consulTLS       = 3
	consulYamux     = 4
	consulSnapshot  = 5
	consulBootstrap = 7
	consulGRPC      = 8
)

var consulProtocols = map[byte]byte{consulYamux: ProtocolConsulRPC, consulSnapshot: ProtocolConsulSnapshot, consulGRPC: ProtocolConsulGRPC}

var (
	errConsul          = errors.New("connection from a Consul agent")
	errConsulRaft      = fmt.Errorf("%w: Consul and Lictor servers cannot share a Raft cluster; see lictor migrate", errConsul)
	errConsulDisabled  = fmt.Errorf("%w: rpc.enable_consul_protocol is false", errConsul)
	errConsulBootstrap = fmt.Errorf("%w: neither auto_encrypt.allow_tls nor auto_config.authorization is enabled", errConsul)
)

// OpenConsul starts one of the ProtocolConsul protocols on a connection to a Consul server, inside TLS unless c is nil. It does not
// close conn on error.
func OpenConsul(ctx context.Context, conn net.Conn, c *tls.Config, protocol byte) (_ net.Conn, err error) {
	inner := byte(consulYamux)
	switch protocol {
	case ProtocolConsulBootstrap:
		return startTLS(ctx, conn, c, consulBootstrap)
	case ProtocolConsulSnapshot:
		inner = consulSnapshot
	case ProtocolConsulGRPC:
		inner = consulGRPC
	default:
		configureSocket(conn)
	}
	if c != nil {
		if conn, err = startTLS(ctx, conn, c, consulTLS); err != nil {
			return nil, err
		}
	}
	_, err = conn.Write([]byte{inner})
	return conn, err
}

// isConsul reports whether a connection uses Consul's protocol. Where both protocols use the first byte, the second decides.
func isConsul(first byte, conn *peekedConn) (bool, error) {
	const yamuxVersion = 0
	if first != consulTLS && first != consulYamux && first != consulSnapshot {
		return first == consulBootstrap || first == consulGRPC, nil
	}
	second, err := readProtocol(conn.Conn)
	if err != nil {
		return false, err
	}
	conn.peeked = []byte{second}
	return first == consulTLS && second == tlsHandshake || first == consulYamux && second == yamuxVersion ||
		first == consulSnapshot && isSmallMap(second), nil
}

// isSmallMap reports whether b starts a MessagePack map of at most 15 entries.
func isSmallMap(b byte) bool { return b&0xf0 == 0x80 }

// negotiateConsul applies the TLS policy to a connection from a Consul agent. The peer never counts as a server.
func (m *Mux) negotiateConsul(ctx context.Context, first byte, conn net.Conn) (*acceptedConn, error) {
	s := &m.limits.Security
	if m.listeners[ProtocolConsulRPC] == nil {
		return nil, errConsulDisabled
	}
	a := &acceptedConn{conn: conn, protocol: first, peer: Peer{Address: socket.HostOf(conn.RemoteAddr())}}
	switch {
	case first == consulBootstrap:
		if s.Unauthenticated == nil || m.listeners[ProtocolConsulBootstrap] == nil {
			return nil, errConsulBootstrap
		}
		secure, err := m.handshakes.handshake(ctx, conn, s.Unauthenticated)
		if err != nil {
			return nil, fmt.Errorf("%w: TLS: %w", errConsul, err)
		}
		a.conn, a.protocol, a.peer.Encrypted, a.peer.Unauthenticated = secure, ProtocolConsulBootstrap, true, true
		return a, nil
	case first == consulTLS && s.Incoming != nil:
		if _, err := a.encrypt(ctx, m.handshakes, s.Incoming); err != nil {
			return nil, fmt.Errorf("%w: TLS: %w", errConsul, err)
		}
		a.peer.Encrypted = true
	case s.required():
		return nil, errPlaintext
	}
	if a.protocol == consulRaft {
		return nil, errConsulRaft
	}
	if a.protocol = consulProtocols[a.protocol]; m.listeners[a.protocol] == nil {
		return nil, errProtocol
	}
	return a, nil
}

// refuseConsulRaft detects plaintext Raft traffic from Consul: an RPC type, which was read as the length of a node ID, and then
// a MessagePack map. After type 0 the map is still unread, so the first read checks for it.
func (m *Mux) refuseConsulRaft(a *acceptedConn) error {
	if a.id == "" {
		a.conn = &unaddressedRaftConn{Conn: a.conn, mux: m}
	} else if isSmallMap(a.id[0]) {
		return errConsulRaft
	}
	return nil
}

// unaddressedRaftConn is a Raft connection that named no node ID.
type unaddressedRaftConn struct {
	net.Conn
	mux     *Mux
	checked bool
}

func (c *unaddressedRaftConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.checked {
		c.checked = true
		if isSmallMap(p[0]) {
			c.mux.refuse(c.RemoteAddr(), errConsulRaft)
			c.Close()
			return 0, errConsulRaft
		}
	}
	return n, err
}

// peekedConn replays the bytes that protocol detection has read.
type peekedConn struct {
	net.Conn
	peeked []byte
}

func (c *peekedConn) Read(p []byte) (int, error) {
	if len(c.peeked) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.peeked)
	c.peeked = c.peeked[n:]
	return n, nil
}
