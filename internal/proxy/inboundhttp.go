package proxy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/forward"
	"lictor/internal/proxy/httprule"
	"lictor/internal/proxy/relay"
)

// An inboundHTTP serves the requests of one authenticated connection from the mesh.
type inboundHTTP struct {
	*connection
	remote              *relay.TLSConn
	source, destination string
	clientCert          string // the value of forward.ClientCertHeader
	chain               []*x509.Certificate
	verifiedBy          atomic.Pointer[roots]
}

func newInboundHTTP(c *connection, s *snapshot, source identity, remote *relay.TLSConn) *inboundHTTP {
	chain := remote.ConnectionState().PeerCertificates
	h := &inboundHTTP{
		connection: c, remote: remote, source: source.service, destination: s.settings.DestinationServiceName, chain: chain,
		clientCert: clientCertValue(s.credentials.certificate.Leaf, chain[0]),
	}
	h.verifiedBy.Store(s.credentials.roots)
	return h
}

// clientCertValue describes a client in Envoy's format.
func clientCertValue(own, client *x509.Certificate) string {
	quote := func(value string) string { return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value) + `"` }
	uri := func(cert *x509.Certificate) string {
		value := cert.URIs[0].String()
		if strings.ContainsAny(value, `,;="`) {
			return quote(value)
		}
		return value
	}
	subject := strings.Map(func(r rune) rune { return max(r, ' ') }, client.Subject.String())
	return fmt.Sprintf("By=%s;Hash=%x;Subject=%s;URI=%s", uri(own), sha256.Sum256(client.Raw), quote(subject), uri(client))
}

// Begin implements forward.Handler.
func (h *inboundHTTP) Begin(x *forward.Exchange) {
	x.Record.Inbound, x.Record.Source, x.Record.Upstream = true, h.source, h.destination
}

// Serve authorizes a request in the form in which it is forwarded. The server has removed the client's own certificate header.
func (h *inboundHTTP) Serve(x *forward.Exchange) error {
	s := h.proxy.current.Load()
	config := &s.settings.Config
	switch {
	case s.settings.DestinationServiceName != h.destination:
		x.CloseConnection = true
		return forward.Denied(errors.New("the proxy now belongs to another service"))
	case s.credentials.expired():
		x.CloseConnection = true
		return forward.Unavailable(errCertificateExpired)
	}
	x.CloseConnection = !isHTTP(config.Protocol) || h.listener.addr != s.public || !h.stillTrusted(s.credentials.roots)

	if x.Method != http.MethodConnect { // it has no path
		redirect, err := httprule.Normalize(&x.Request, s.policy.normalization)
		if err != nil {
			return forward.BadRequest(err)
		}
		if redirect {
			x.Redirect()
			return nil
		}
	}
	if !s.policy.sanitizeClientCert {
		x.Header[forward.ClientCertHeader] = []string{h.clientCert}
	}
	access := &access{source: h.source, destination: h.destination, request: &x.Request, revoke: func(err error) { x.Abort(forward.Denied(err)) }}
	if x.LeavesHTTP() {
		access.request = nil
	}
	if err := h.proxy.inbound.admit(access); err != nil {
		return forward.Denied(err)
	}
	defer h.proxy.inbound.remove(access)
	return x.Forward(forward.Route{
		Protocol:       config.Protocol,
		RequestTimeout: milliseconds(configentry.OrZero(config.LocalRequestTimeoutMs)),
		IdleTimeout:    milliseconds(configentry.OrZero(config.LocalIdleTimeoutMs)),
	}, forward.Only(s.local))
}

// OtherProtocol implements forward.Handler. Another protocol passes if the source could open a TCP connection.
func (h *inboundHTTP) OtherProtocol() forward.Relay {
	s := h.proxy.current.Load()
	if s.credentials.expired() || s.policy.authorize(h.source, h.destination, nil) != nil {
		return nil
	}
	return func(ctx context.Context, received []byte) error {
		guard := relay.NewGuard(relay.Unread(h.remote, received))
		err := h.relayInbound(ctx, s.settings, h.source, guard)
		return cmp.Or(err, guard.Err())
	}
}

// stillTrusted reports whether the client's certificate would pass a new handshake. If not, the client has to reconnect
// after this request. Refusing it would fail a caller that has a new certificate and merely kept its connection.
func (h *inboundHTTP) stillTrusted(r *roots) bool {
	if time.Now().After(h.chain[0].NotAfter) {
		return false
	}
	if h.verifiedBy.Load().version == r.version {
		return true
	}
	_, err := r.verify(h.chain, x509.ExtKeyUsageClientAuth)
	if err == nil {
		h.verifiedBy.Store(r)
	}
	return err == nil
}
