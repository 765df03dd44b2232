package grpcserver

import (
	"crypto/tls"
	"net"

	"google.golang.org/grpc/credentials"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/sys/socket"
	"lictor/internal/foundation/tlsconfig"
)

// A Handoff shares the TLS port with another protocol, selected by ALPN. Its connections are exempt from verify_incoming and
// never reach a gRPC service, so the protocol must authenticate its clients.
type Handoff struct {
	Protocol string
	// TLSConfig must list Protocol first in NextProtos.
	TLSConfig func() (*tls.Config, error)
	// Accept takes ownership of a connection. It must return soon; gRPC then clears the connection's deadlines.
	Accept func(net.Conn)
}

// serverCredentials replaces gRPC's TLS handshake, which closes a connection without ALPN. A TLS tunnel in front of the port
// may offer none.
type serverCredentials struct {
	credentials.TransportCredentials
	handshake func(net.Conn) (*tls.Conn, error) // returns a connection even with an error
	handoff   *Handoff                          // may be nil
	rejected  func(net.Addr, error)             // may be nil
	problems  *problem.Tracker
}

func (c serverCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, err := c.handshake(raw)
	state := conn.ConnectionState()
	handOff := c.handoff != nil && state.NegotiatedProtocol == c.handoff.Protocol
	if err != nil {
		if c.rejected != nil && !handOff && isAlertFromClient(err) {
			c.rejected(raw.RemoteAddr(), err)
		} else if refusal := tlsconfig.ExplainRefusal(err); refusal != nil {
			c.problems.Refuse(problem.GRPCRefused, socket.HostOf(raw.RemoteAddr()), refusal)
		}
		conn.Close()
		return nil, nil, err
	}
	if handOff {
		if tracked, ok := raw.(trackedConn); ok {
			raw = tracked.Conn
		}
		socket.SetUserTimeout(raw, 0) // gRPC's keepalive timeout is not for this protocol
		c.handoff.Accept(conn)
		return nil, nil, credentials.ErrConnDispatched
	}
	return conn, credentials.TLSInfo{State: state, CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}, nil
}

// isAlertFromClient tells a client that refused the server's side of the handshake from a TCP check or a plaintext request.
// Clients differ in the alert that they send for an unknown CA.
func isAlertFromClient(err error) bool { return tlsconfig.Classify(err) == tlsconfig.PeerAlert }
