package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"lictor/internal/proxy/forward"
	"lictor/internal/proxy/observe"
	"lictor/internal/proxy/relay"
)

const (
	defaultHandshakeTimeout    = 10 * time.Second
	defaultLocalConnectTimeout = 5 * time.Second
)

// alpn lists the protocols that the public listener offers: that of built-in proxies, and then the service's own.
var alpn = map[string][]string{
	"http":  {forward.ALPN, "http/1.1", "h2", "http/1.0"},
	"http2": {forward.ALPN, "h2", "http/1.1", "http/1.0"},
	"grpc":  {forward.ALPN, "h2", "http/1.1", "http/1.0"},
}

// serveInbound authenticates a connection from the mesh, and then relays it or passes it to the HTTP server.
func (c *connection) serveInbound(ctx context.Context, s *snapshot) error {
	config := &s.settings.Config
	if limit := config.MaxInboundConnections; limit > 0 && c.number > limit {
		return fmt.Errorf("max_inbound_connections (%d) reached", limit)
	}
	var source identity
	tlsConfig := s.credentials.serverConfig(&source)
	tlsConfig.NextProtos = alpn[config.Protocol]
	remote := relay.NewTLSConn(c.Conn, tls.Server, tlsConfig)
	handshake, cancel := context.WithTimeout(ctx, cmp.Or(milliseconds(config.HandshakeTimeoutMs), defaultHandshakeTimeout))
	err := remote.HandshakeContext(handshake)
	cancel()
	switch {
	case errors.Is(err, io.EOF): // a TCP health check
		return nil
	case err != nil:
		return fmt.Errorf("TLS handshake: %w", err)
	case isHTTP(config.Protocol):
		c.serveHTTP(remote.Conn, newInboundHTTP(c, s, source, remote))
		return nil
	}
	return c.relayInbound(ctx, s.settings, source.service, remote)
}

// relayInbound forwards a connection to the local service for as long as the intentions allow it.
func (c *connection) relayInbound(ctx context.Context, s *Settings, source string, remote net.Conn) error {
	authorized, revoke := context.WithCancelCause(ctx)
	defer revoke(nil)
	access := &access{source: source, destination: s.DestinationServiceName, revoke: revoke}
	observed := observe.Connection{Inbound: true, Source: source, Upstream: s.DestinationServiceName}
	if err := c.proxy.inbound.admit(access); err != nil {
		c.proxy.observer.RecordDenial(observed)
		return fmt.Errorf("source %s: %w", source, err)
	}
	defer c.proxy.inbound.remove(access)

	connecting, cancel := context.WithTimeout(authorized, s.localConnectTimeout())
	local, err := s.localAddress().dial(connecting, &c.proxy.dialer)
	cancel()
	if err != nil {
		return fmt.Errorf("connect to the local service: %w", err)
	}
	if guard, ok := remote.(*relay.Guard); ok {
		local = guard.Watch(local)
	}
	closed := c.proxy.observer.RecordRelay(observed)
	relay.Run(authorized, local, remote)
	closed()
	if err := context.Cause(authorized); err != nil && ctx.Err() == nil {
		c.proxy.observer.RecordDenial(observed)
		return fmt.Errorf("source %s: %w", source, err)
	}
	return nil
}
