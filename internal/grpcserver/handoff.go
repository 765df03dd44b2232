package grpcserver

import (
	"crypto/tls"
	"net"

	"google.golang.org/grpc/credentials"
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

type handoffCredentials struct {
	credentials.TransportCredentials
	handoff *Handoff // may be nil
}

func (c handoffCredentials) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ServerHandshake(raw)
	if secure, ok := info.(credentials.TLSInfo); ok && c.handoff != nil && secure.State.NegotiatedProtocol == c.handoff.Protocol {
		c.handoff.Accept(conn)
		return nil, nil, credentials.ErrConnDispatched
	}
	return conn, info, err
}
