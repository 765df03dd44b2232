package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

const (
	defaultConnectTimeout = 10 * time.Second
	attemptsPerTarget     = 3
)

// serveUpstream forwards a local connection. If the route is still loading, it waits for a newer snapshot.
func (p *proxy) serveUpstream(ctx context.Context, s *snapshot, addr address, local net.Conn) error {
	for timeout := time.After(defaultConnectTimeout); ; s = p.current.Load() {
		r := s.upstreams[addr]
		if r == nil {
			return errors.New("the upstream was removed")
		}
		remote, err := r.dial(ctx, s.credentials)
		if err == nil {
			relay(ctx, local, remote)
			return nil
		}
		if errors.Is(err, errLoading) {
			select {
			case <-s.replaced:
				continue
			case <-timeout:
			case <-ctx.Done():
			}
		}
		return fmt.Errorf("upstream %s: %w", r.DestinationName, err)
	}
}

// dial connects to the first target that has a reachable instance. It does not fail over past a target that is loading.
func (r *route) dial(ctx context.Context, c *credentials) (*tlsConn, error) {
	if r.err != nil {
		return nil, r.err
	}
	var errs []error
	for _, t := range r.splits[pickWeighted(r.splits, func(s split) float64 { return s.weight })].targets {
		timeout := cmp.Or(r.Config.ConnectTimeout.milliseconds(), t.ConnectTimeout.Duration, defaultConnectTimeout)
		conn, err := t.dial(ctx, c.clientConfig(t), timeout)
		if err == nil {
			return conn, nil
		}
		errs = append(errs, fmt.Errorf("%s in %s: %w", t.Service, cmp.Or(t.Peer, t.Datacenter), err))
		if errors.Is(err, errLoading) {
			break
		}
	}
	return nil, errors.Join(errs...)
}

// dial tries several endpoints. Retrying is safe because no application data has been sent.
func (t *target) dial(ctx context.Context, config *tls.Config, timeout time.Duration) (conn *tlsConn, err error) {
	if t.err != nil {
		return nil, t.err
	}
	untried := t.endpoints
	for range min(len(untried), attemptsPerTarget) {
		i := pickWeighted(untried, func(e endpoint) float64 { return e.weight })
		if conn, err = untried[i].dial(ctx, config, timeout); err == nil {
			break
		}
		untried = slices.Concat(untried[:i], untried[i+1:])
	}
	return conn, err
}

func (e endpoint) dial(ctx context.Context, config *tls.Config, timeout time.Duration) (*tlsConn, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, e.network, e.name)
	if err != nil {
		return nil, err
	}
	conn := newTLSConn(raw, tls.Client, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", e.name, err)
	}
	return conn, nil
}
