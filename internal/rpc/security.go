package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// Security is how connections are encrypted. Its zero value is plaintext, in which everybody is trusted.
type Security struct {
	// Incoming is how connections are accepted that begin with TLS; nil refuses them.
	Incoming *tls.Config
	// Unauthenticated is how those are accepted that have no certificate yet; nil refuses them.
	Unauthenticated *tls.Config
	// Required tells, for each connection, whether plaintext is refused. Nil never does.
	Required func() bool
	// Server tells why whoever has connected is not to be taken for a server; the state is nil in plaintext. Raft is for
	// servers only. Nil takes everybody for one.
	Server func(*tls.ConnectionState) error
	// Gossip tells why whoever has connected over TLS may not gossip here. Nil lets nobody.
	Gossip func(*tls.ConnectionState) error
}

// A Peer is what is known of who makes a call.
type Peer struct {
	Address string // of its host
	// Server tells that it has proven to be a server, or that nobody has to prove it.
	Server bool
	// Unauthenticated tells that it has no certificate, though one is required.
	Unauthenticated bool
	// Encrypted tells that the connection is.
	Encrypted bool
}

var (
	errPlaintext = errors.New("connection is not encrypted, and tls.internal_rpc.verify_incoming is set")
	errPeer      = errors.New("Raft connections require a server certificate")
	errGossip    = errors.New("gossip on the RPC port requires TLS with a server certificate")
)

// An arrival is a connection that has said what it speaks.
type arrival struct {
	conn     net.Conn
	protocol byte
	id       string
	peer     Peer
}

// arrive reads what a connection speaks, and begins TLS where it asks for that. The deadline is set by the caller.
func (m *Mux) arrive(conn net.Conn) (*arrival, error) {
	s := &m.limits.Security
	first, err := readProtocol(conn)
	if err != nil {
		return nil, err
	}
	peeked := &peekedConn{Conn: conn}
	if consul, err := isConsul(first, peeked); err != nil {
		return nil, err
	} else if consul {
		return m.arriveConsul(first, peeked)
	}
	a := &arrival{conn: peeked, protocol: first}
	var state *tls.ConnectionState
	switch {
	case first == protocolTLS && s.Incoming != nil:
		state, err = a.encrypt(s.Incoming)
	case first == protocolUnauthenticated && s.Unauthenticated != nil:
		a.peer.Unauthenticated = true
		state, err = a.encrypt(s.Unauthenticated)
	case s.required():
		return nil, errPlaintext
	}
	if err != nil {
		return nil, err
	}
	if m.branches[a.protocol] == nil || a.protocol >= ProtocolConsulRPC || a.peer.Unauthenticated && a.protocol != ProtocolCalls {
		return nil, errProtocol
	}
	var refused error
	if s.Server != nil {
		refused = s.Server(state)
	}
	a.peer.Address, a.peer.Encrypted = hostOf(conn.RemoteAddr()), state != nil
	a.peer.Server = refused == nil && !a.peer.Unauthenticated
	if a.protocol == ProtocolRaft && !a.peer.Server {
		return nil, fmt.Errorf("%w: %w", errPeer, refused)
	}
	if a.protocol == ProtocolGossip {
		if state == nil || s.Gossip == nil {
			return nil, errGossip
		}
		if err := s.Gossip(state); err != nil {
			return nil, fmt.Errorf("%w: %w", errGossip, err)
		}
	}
	a.id, err = readName(a.conn)
	if err == nil && state == nil && s.required() { // since the connection began
		err = errPlaintext
	}
	if state == nil {
		a.conn = conn // readName has consumed the peeked byte
	}
	if err == nil && a.protocol == ProtocolRaft {
		err = m.refuseConsulRaft(a)
	}
	return a, err
}

func (s *Security) required() bool { return s.Required != nil && s.Required() }

// encrypt goes on inside TLS.
func (a *arrival) encrypt(c *tls.Config) (*tls.ConnectionState, error) {
	conn := tls.Server(a.conn, c)
	if err := conn.Handshake(); err != nil {
		return nil, err
	}
	var err error
	if a.protocol, err = readProtocol(conn); err != nil {
		return nil, err
	}
	a.conn = conn
	state := conn.ConnectionState()
	return &state, nil
}

// Encrypt begins TLS on a connection that was dialled, before it is greeted. It closes nothing. An unauthenticated
// agent has no certificate yet and may only request one.
func Encrypt(ctx context.Context, conn net.Conn, c *tls.Config, unauthenticated bool) (net.Conn, error) {
	first := protocolTLS
	if unauthenticated {
		first = protocolUnauthenticated
	}
	end, _ := ctx.Deadline()
	if err := conn.SetWriteDeadline(end); err != nil {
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

// A vouched connection is one whose peer is known.
type vouched struct {
	net.Conn
	peer Peer
}

// PeerOf is who is at the other end. A connection that did not come through a Mux is trusted.
func PeerOf(conn net.Conn) Peer {
	if k, ok := conn.(*vouched); ok {
		return k.peer
	}
	return Peer{Server: true}
}
