package stream

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/peering"
	"lictor/internal/rpc"
)

const (
	minBackoff    = 250 * time.Millisecond
	maxBackoff    = 8 * time.Second
	redeemTimeout = 15 * time.Second
	notifyTimeout = 10 * time.Minute
)

var (
	errDenied  = errors.New("the peer refused the stream secret: establish the peering again with a new token")
	errDeleted = errors.New("the peer has deleted the peering")
)

func refused(err error) bool { return errors.Is(err, errDenied) || errors.Is(err, errDeleted) }

// Redeem implements peering.Dialer.
func (m *Manager) Redeem(ctx context.Context, p *peering.Peering, tokenSecret, streamSecret string) error {
	switch err := m.request(ctx, p, &hello{Operation: opRedeem, PeerID: p.PeerID, TokenSecret: tokenSecret, StreamSecret: streamSecret}, redeemTimeout); {
	case refused(err):
		return peering.ErrInvalidToken
	case err != nil:
		return rpc.Errorf(rpc.Internal, "failed to reach the peer's leader; check addresses.grpc_tls and ports.grpc_tls on its servers: %v", err)
	}
	return nil
}

// NotifyDeleted implements peering.Dialer.
func (m *Manager) NotifyDeleted(p *peering.Peering, streamSecret string) {
	m.spawn(func(ctx context.Context) {
		if err := m.request(ctx, p, &hello{Operation: opTerminate, PeerID: p.PeerID, StreamSecret: streamSecret}, notifyTimeout); err != nil && !refused(err) {
			m.Logger.Warn("failed to notify the peer of the deleted peering; delete it there too", "peer", p.Name, "error", err)
		}
	})
}

// request retries an idempotent operation until the peer's leader replies.
func (m *Manager) request(ctx context.Context, p *peering.Peering, h *hello, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	backoff := retry.Backoff{Min: minBackoff, Max: timeout / 30}
	for {
		conn, err := m.dialLeader(ctx, p, h)
		if err == nil {
			conn.Close()
		}
		if err == nil || refused(err) || backoff.Sleep(ctx) != nil {
			return err
		}
	}
}

// dialLoop maintains a stream for as long as the peering has this secret.
func (m *Manager) dialLoop(ctx context.Context, p *peering.Peering, secret string) {
	backoff := retry.Backoff{Min: minBackoff, Max: maxBackoff}
	var logged time.Time
	for delay := time.Duration(0); retry.Sleep(ctx, delay) == nil; delay = backoff.Next() {
		tx := m.read()
		if p = peering.Find(tx, p.ID); p == nil || peering.SecretsOf(tx, p.ID).StreamSecret != secret {
			return
		}
		h := &hello{Operation: opStream, PeerID: p.PeerID, StreamSecret: secret, Datacenter: m.Datacenter}
		if identity := peering.FindIdentity(tx); identity != nil {
			h.Certificate = identity.Certificate
		}
		conn, err := m.dialLeader(ctx, p, h)
		switch start := time.Now(); {
		case err == nil:
			m.replicate(ctx, conn, &peering.Connect{ID: p.ID, StreamHash: peering.Hash(secret)})
			if time.Since(start) > maxBackoff || p.State == peering.Establishing {
				backoff.Reset()
			}
		case errors.Is(err, errDeleted):
			m.Logger.Info("peer has deleted the peering", "peer", p.Name)
			_, err = m.Log.Apply(ctx, &peering.Terminate{ID: p.ID, StreamHash: peering.Hash(secret)})
		case p.State != peering.Failing:
			m.disconnect(ctx, p)
		}
		if err != nil && ctx.Err() == nil && time.Since(logged) > time.Minute {
			logged = time.Now()
			m.Logger.Warn("failed to connect to the peer; retrying", "peer", p.Name, "error", err)
		}
	}
}

// dialLeader tries the peer's servers in random order until one accepts or refuses the hello.
func (m *Manager) dialLeader(ctx context.Context, p *peering.Peering, h *hello) (net.Conn, error) {
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: p.PeerServerName, MinVersion: tls.VersionTLS13, NextProtos: []string{peering.Protocol}}
	for _, certificate := range p.PeerCAPems {
		config.RootCAs.AppendCertsFromPEM([]byte(certificate))
	}
	addresses := p.ManualServerAddresses
	if len(addresses) == 0 {
		addresses = p.PeerServerAddresses
	}
	failures := errors.New("no server accepted the connection")
	for _, i := range rand.Perm(len(addresses)) {
		conn, err := m.dialServer(ctx, addresses[i], config, h)
		if err == nil || refused(err) {
			return conn, err
		}
		failures = fmt.Errorf("%w; %s: %w", failures, addresses[i], err)
	}
	return nil, failures
}

func (m *Manager) dialServer(ctx context.Context, address string, config *tls.Config, h *hello) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	raw, err := m.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { raw.Close() })
	conn, reply := tls.Client(raw, config), ""
	if err = writeFrame(conn, h); err == nil {
		err = readFrame(conn, &reply, maxHello, handshakeTimeout)
	}
	switch {
	case !stop():
		err = ctx.Err()
	case err != nil:
	case reply == accepted:
		return conn, nil
	case reply == denied:
		err = errDenied
	case reply == deleted:
		err = errDeleted
	default:
		err = errors.New("server is not the leader")
	}
	raw.Close()
	return nil, err
}
