package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

const (
	defaultHandshakeTimeout    = 10 * time.Second
	defaultLocalConnectTimeout = 5 * time.Second
)

// serveInbound authenticates and authorizes a connection from the mesh, and forwards it to the local service.
func (p *proxy) serveInbound(ctx context.Context, s *snapshot, raw net.Conn) error {
	var source identity
	remote := newTLSConn(raw, tls.Server, s.credentials.serverConfig(&source))
	handshake, cancel := context.WithTimeout(ctx, cmp.Or(s.settings.Config.HandshakeTimeout.milliseconds(), defaultHandshakeTimeout))
	err := remote.HandshakeContext(handshake)
	cancel()
	if errors.Is(err, io.EOF) { // a TCP health check
		return nil
	}
	if err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}

	authorized, revoke := context.WithCancelCause(ctx)
	defer revoke(nil)
	conn := &inboundConn{source.service, s.settings.DestinationServiceName, revoke}
	if err := p.inbound.admit(conn); err != nil {
		return fmt.Errorf("source %s: %w", source.service, err)
	}
	defer p.inbound.remove(conn)

	dialer := net.Dialer{Timeout: cmp.Or(s.settings.Config.LocalConnectTimeout.milliseconds(), defaultLocalConnectTimeout)}
	addr := s.settings.localAddress()
	local, err := dialer.DialContext(authorized, addr.network, addr.name)
	if err != nil {
		return fmt.Errorf("connect to the local service: %w", err)
	}
	relay(authorized, local, remote)
	if err := context.Cause(authorized); err != nil {
		return fmt.Errorf("source %s: %w", source.service, err)
	}
	return nil
}

type inboundConn struct {
	source, destination string
	revoke              context.CancelCauseFunc
}

// inboundConns applies the current policy to new and open connections.
type inboundConns struct {
	mu     sync.Mutex // guards both fields, so that no connection misses a policy change
	policy policy
	open   map[*inboundConn]bool
}

func (c *inboundConns) admit(conn *inboundConn) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.policy.authorize(conn.source, conn.destination, nil); err != nil {
		return err
	}
	if c.open == nil {
		c.open = map[*inboundConn]bool{}
	}
	c.open[conn] = true
	return nil
}

func (c *inboundConns) remove(conn *inboundConn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, conn)
}

// setPolicy closes the connections that the new policy denies.
func (c *inboundConns) setPolicy(p policy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.policy = p
	for conn := range c.open {
		if err := p.authorize(conn.source, conn.destination, nil); err != nil {
			conn.revoke(err)
		}
	}
}
