package health

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"

	"lictor/catalog"
)

// An rsaFallback repeats a probe with RSA key exchange if the target refuses the TLS handshake. The first handshake must not offer
// it: a server that prefers it would give up forward secrecy, and may then refuse HTTP/2.
type rsaFallback struct {
	first prober
	build builder
	env   environment
	def   *catalog.CheckDefinition
}

func withRSAFallback(build builder) builder {
	return func(env environment, d *catalog.CheckDefinition) (prober, error) {
		first, err := build(env, d)
		if err != nil {
			return nil, err
		}
		return &rsaFallback{first, build, env, d}, nil
	}
}

func (p *rsaFallback) probe(ctx context.Context) result {
	deadline := time.Now().Add(timeout(p.def, DefaultTimeout))
	var refused atomic.Bool
	trace := &httptrace.ClientTrace{TLSHandshakeDone: func(_ tls.ConnectionState, err error) { refused.Store(isHandshakeRefusal(err)) }}
	r := p.first.probe(httptrace.WithClientTrace(ctx, trace))
	if r.err == nil || !refused.Load() || !time.Now().Before(deadline) || p.env.tlsConfig(p.def).CipherSuites != nil {
		return r
	}
	env := p.env
	env.cipherSuites = suitesWithRSA()
	env.transport = env.httpTransport(p.def)
	second, err := p.build(env, p.def)
	if err != nil {
		return failed(err)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return second.probe(ctx)
}

// isHandshakeRefusal reports whether the server ended a handshake. Some send an alert, and others close or reset the connection.
func isHandshakeRefusal(err error) bool {
	var op *net.OpError
	return errors.Is(err, io.EOF) || (errors.As(err, &op) && (op.Op == "remote error" || op.Op == "read"))
}

// suitesWithRSA returns Go's secure suites, which the target of a redirect may need, and RSA key exchange with AES.
func suitesWithRSA() []uint16 {
	var ids []uint16
	for _, suite := range tls.CipherSuites() {
		ids = append(ids, suite.ID)
	}
	return append(ids, tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA)
}

// traceHandshake reports a handshake's result to rsaFallback, as net/http does for proxied connections. The trace may be nil.
func traceHandshake(trace *httptrace.ClientTrace, err error) {
	if trace != nil && trace.TLSHandshakeDone != nil {
		trace.TLSHandshakeDone(tls.ConnectionState{}, err)
	}
}

// tracedCredentials call traceHandshake, because gRPC keeps only the text of a handshake's error.
type tracedCredentials struct {
	credentials.TransportCredentials
	trace *httptrace.ClientTrace
}

// ClientHandshake implements credentials.TransportCredentials.
func (c tracedCredentials) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := c.TransportCredentials.ClientHandshake(ctx, authority, raw)
	traceHandshake(c.trace, err)
	return conn, info, err
}
