package rpc

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/sys/socket"
	"lictor/internal/foundation/tlsconfig"
)

var errTooManyConns = errors.New("client exceeds limits.rpc_max_conns_per_client")

// reportRefusal reports an error of negotiate.
func (m *Mux) reportRefusal(from net.Addr, err error) {
	if isRefusal(err) {
		m.refuse(from, err)
		return
	}
	m.reportHandshake(from, err)
	m.log.Debug("failed to read RPC connection preamble", "from", from, "error", fmt.Sprintf("%.500s", err.Error())) // it can quote the client
}

// isRefusal reports whether an error of negotiate is this server's decision, and not a failed handshake.
func isRefusal(err error) bool {
	if errors.Is(err, errGateway) {
		return errors.Is(err, errGatewayCertificate) || errors.Is(err, errGatewayProtocol)
	}
	_, unverified := errors.AsType[*tls.CertificateVerificationError](err)
	gossip := errors.Is(err, errGossip) || errors.Is(err, errPlainGossip)
	return unverified || gossip || errors.Is(err, errPlaintext) || errors.Is(err, errNotServer) || errors.Is(err, errConsul)
}

// refuse reports a refused connection.
func (m *Mux) refuse(from net.Addr, reason error) {
	m.limits.Problems.Refuse(problem.RPCRefused, socket.HostOf(from), reason)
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
