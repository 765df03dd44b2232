package rpc

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/sys/socket"
	"lictor/internal/foundation/tlsconfig"
)

var errTooManyConns = errors.New("client exceeds limits.rpc_max_conns_per_client")

// logRefusal logs and reports an error of negotiate.
func (m *Mux) logRefusal(from net.Addr, err error) {
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case errors.Is(err, errGateway):
		m.logGatewayRefusal(from, err)
	case unverified || errors.Is(err, errPlaintext) || errors.Is(err, errNotServer) || errors.Is(err, errGossip) || errors.Is(err, errConsul):
		m.warnRefused(from, err)
	default:
		m.reportHandshake(from, err)
		m.log.Debug("failed to read RPC connection preamble", "from", from, "error", err)
	}
}

// warnRefused reports a refused connection, and logs it at most once a second.
func (m *Mux) warnRefused(from net.Addr, reason error) {
	m.limits.Problems.Warn(m.log, problem.Failure{Code: problem.RPCRefused, Peer: socket.HostOf(from), Err: reason, Every: time.Second},
		"refused RPC connection", "from", from, "reason", reason)
}

// reportHandshake reports a failed handshake, unless the peer only disconnected or stayed silent, as a load balancer's probe does.
// An undecryptable record counts as a disconnect: an agent sends one when it closes a connection after a write has timed out.
func (m *Mux) reportHandshake(from net.Addr, err error) {
	if tlsconfig.ExplainRefusal(err) != nil && tlsconfig.Classify(err) != tlsconfig.OwnAlert {
		m.limits.Problems.Refuse(problem.RPCHandshakeFailed, socket.HostOf(from), err)
	}
}

// unknownProtocol returns errProtocol with what the protocol byte reveals about the peer.
func unknownProtocol(b byte) error {
	switch {
	case b == protocolTLS || b == protocolUnauthenticated:
		return fmt.Errorf("%w: the peer requests TLS, which this server is not configured to accept", errProtocol)
	case b == tlsHandshake:
		return fmt.Errorf("%w: the peer seems to send HTTPS, or to connect through a mesh gateway", errProtocol)
	case 'A' <= b && b <= 'Z':
		return fmt.Errorf("%w: the peer seems to send HTTP", errProtocol)
	}
	return errProtocol
}
