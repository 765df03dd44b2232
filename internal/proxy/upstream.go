package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	"lictor/internal/foundation/sys/socket"
	"lictor/internal/proxy/observe"
	"lictor/internal/proxy/relay"
)

const (
	defaultConnectTimeout = 10 * time.Second
	attemptsPerTarget     = 3
)

func (c *connection) serveUpstream(ctx context.Context, s *snapshot) error {
	return c.relayUpstream(ctx, s, nil)
}

// relayUpstream relays a local connection, or passes it to the HTTP server. If the route is still loading, it waits for
// a newer snapshot. received is nil unless that server has returned the connection, because it speaks another protocol.
func (c *connection) relayUpstream(ctx context.Context, s *snapshot, received []byte) error {
	for deadline := time.Now().Add(defaultConnectTimeout); ; s = c.proxy.current.Load() {
		r := s.upstreams[c.listener.addr]
		if r == nil {
			return errUpstreamRemoved
		}
		if r.hasRouter() && received != nil {
			return errRouted
		}
		if isHTTP(r.protocol) && received == nil {
			c.serveHTTP(c.Conn, &outboundHTTP{c, s.settings.DestinationServiceName, r.DestinationName})
			return nil
		}
		remote, err := r.dial(ctx, &c.proxy.dialer, s.credentials, c.number)
		if err == nil {
			closed := c.proxy.observer.RecordRelay(observe.Connection{Source: s.settings.DestinationServiceName, Upstream: r.DestinationName})
			relay.Run(ctx, relay.Unread(c.Conn, received), remote)
			closed()
			return nil
		}
		if !errors.Is(err, errLoading) || !s.awaitReplacement(ctx, deadline) {
			return fmt.Errorf("upstream %s: %w", r.DestinationName, err)
		}
	}
}

// dial connects to the first target that has a reachable instance. It does not fail over past a target that is loading.
func (r *route) dial(ctx context.Context, d *socket.Dialer, c *credentials, open int) (*relay.TLSConn, error) {
	if r.err != nil {
		return nil, r.err
	}
	if limit := r.Config.limits().MaxConnections; limit > 0 && open > limit {
		return nil, fmt.Errorf("max_connections (%d) reached", limit)
	}
	var errs []error
	for _, t := range r.targets[r.defaultRule().pickSplit().node] {
		conn, err := t.dial(ctx, d, c.clientConfig(t), r.Config.connectTimeout(t))
		if err == nil {
			return conn, nil
		}
		errs = append(errs, t.describe(err))
		if errors.Is(err, errLoading) {
			break
		}
	}
	return nil, errors.Join(errs...)
}

// dial tries several endpoints. Retrying is safe because no application data has been sent.
func (t *target) dial(ctx context.Context, d *socket.Dialer, config *tls.Config, timeout time.Duration) (conn *relay.TLSConn, err error) {
	if t.err != nil {
		return nil, t.err
	}
	untried := t.endpoints
	for range min(len(untried), attemptsPerTarget) {
		i := pickWeighted(untried, func(e endpoint) float64 { return e.weight })
		attempt, cancel := context.WithTimeout(ctx, timeout)
		conn, err = untried[i].dialTLS(attempt, d, config)
		cancel()
		if err == nil {
			break
		}
		untried = slices.Concat(untried[:i], untried[i+1:])
	}
	return conn, err
}

func (e endpoint) dialTLS(ctx context.Context, d *socket.Dialer, config *tls.Config) (*relay.TLSConn, error) {
	raw, err := e.dial(ctx, d)
	if err != nil {
		return nil, err
	}
	conn := relay.NewTLSConn(raw, tls.Client, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", e.name, err)
	}
	return conn, nil
}
