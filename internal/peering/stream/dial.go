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

	"github.com/google/uuid"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/peering"
	"lictor/internal/rpc"
)

const (
	minBackoff    = 250 * time.Millisecond
	maxBackoff    = 8 * time.Second
	redeemTimeout = 15 * time.Second
	notifyTimeout = 10 * time.Minute
	// gatewayHeadStart covers a gateway that lacks its route yet, or an election. Each address behind a firewall would cost handshakeTimeout.
	gatewayHeadStart = 4 * time.Second
)

var (
	errDenied    = errors.New("the peer refused the stream secret: establish the peering again with a new token")
	errNotLeader = errors.New("server is not the leader")
	errDeleted   = errors.New("the peer has deleted the peering")
)

func refused(err error) bool { return errors.Is(err, errDenied) || errors.Is(err, errDeleted) }

// Redeem implements peering.Dialer.
func (m *Manager) Redeem(ctx context.Context, p *peering.Peering, tokenSecret, streamSecret string) error {
	switch err := m.request(ctx, p, &hello{Operation: opRedeem, PeerID: p.PeerID, TokenSecret: tokenSecret, StreamSecret: streamSecret}, redeemTimeout); {
	case refused(err):
		return peering.ErrInvalidToken
	case err != nil:
		return rpc.Errorf(rpc.Internal, "failed to reach the peer's leader; check addresses.grpc_tls and ports.grpc_tls on its servers: %v", m.withHint(p, err))
	}
	return nil
}

// withHint adds the missing setting to an error, if the dial has bypassed the gateways that the operator configured.
func (m *Manager) withHint(p *peering.Peering, err error) error {
	if refused(err) || !peering.IgnoresGateways(m.read(), p.Mesh) {
		return err
	}
	return fmt.Errorf("%w (%s)", err, peering.IgnoredGatewaysHint)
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
	if peering.DialsThroughGateways(m.read(), p) {
		route := &peering.Route{ID: uuid.NewString(), Peer: p.Name, ServerName: p.PeerServerName, Addresses: p.GatewayTargets()}
		defer m.dropRoute(context.WithoutCancel(ctx), route.ID) // a write that times out can still be committed
		if _, err := m.Log.Apply(ctx, &peering.SetRoute{Route: *route}); err != nil {
			return err
		}
	}
	backoff := retry.Backoff{Min: minBackoff, Max: timeout / 30}
	for start := time.Now(); ; {
		conn, err := m.dialLeader(ctx, p, h, m.dialGroups(p, start))
		if err == nil {
			conn.Close()
		}
		if err == nil || refused(err) || backoff.Sleep(ctx) != nil {
			return err
		}
	}
}

// dropRoute removes a route that gateways needed for a request. If that fails, the next leader does it.
func (m *Manager) dropRoute(ctx context.Context, id string) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	if _, err := m.Log.Apply(ctx, &peering.SetRoute{Route: peering.Route{ID: id}}); err != nil {
		m.Logger.Debug("failed to remove the gateways' route to a peer", "error", err)
	}
}

// dialGroups returns only the preferred group until gatewayHeadStart has passed since start.
func (m *Manager) dialGroups(p *peering.Peering, start time.Time) []peering.DialGroup {
	groups := peering.DialGroups(m.read(), p, m.Agents)
	if time.Since(start) < gatewayHeadStart {
		return groups[:min(1, len(groups))]
	}
	return groups
}

// dialLoop maintains a stream for as long as the peering has this secret.
func (m *Manager) dialLoop(ctx context.Context, p *peering.Peering, secret string) {
	backoff := retry.Backoff{Min: minBackoff, Max: maxBackoff}
	defer m.Problems.Report(problem.PeeringFailed, p.Name, nil)
	since := time.Now() // without a stream
	for delay := time.Duration(0); retry.Sleep(ctx, delay) == nil; delay = backoff.Next() {
		tx := m.read()
		if p = peering.Find(tx, p.ID); p == nil || peering.SecretsOf(tx, p.ID).StreamSecret != secret {
			return
		}
		h := &hello{Operation: opStream, PeerID: p.PeerID, StreamSecret: secret, Datacenter: m.Datacenter}
		if identity := peering.FindIdentity(tx); identity != nil {
			h.Certificate = identity.Certificate
		}
		conn, err := m.dialLeader(ctx, p, h, m.dialGroups(p, since))
		switch start := time.Now(); {
		case err == nil:
			m.Problems.Report(problem.PeeringFailed, p.Name, nil)
			m.replicate(ctx, conn, &peering.Connect{ID: p.ID, StreamHash: peering.Hash(secret)})
			since = time.Now()
			if time.Since(start) > maxBackoff || p.State == peering.Establishing {
				backoff.Reset()
			}
		case errors.Is(err, errDeleted):
			m.Logger.Info("peer has deleted the peering", "peer", p.Name)
			_, err = m.Log.Apply(ctx, &peering.Terminate{ID: p.ID, StreamHash: peering.Hash(secret)})
		case p.State != peering.Failing:
			m.disconnect(ctx, p)
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		m.Problems.Report(problem.PeeringFailed, p.Name, m.withHint(p, err))
	}
}

// dialLeader tries each group of addresses until a server accepts or refuses the hello. Within a group, the order is random.
func (m *Manager) dialLeader(ctx context.Context, p *peering.Peering, h *hello, groups []peering.DialGroup) (net.Conn, error) {
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: p.PeerServerName, MinVersion: tls.VersionTLS13, NextProtos: []string{peering.Protocol}}
	for _, certificate := range p.PeerCAPems {
		config.RootCAs.AppendCertsFromPEM([]byte(certificate))
	}
	failures := errors.New("no server accepted the connection")
	for _, group := range groups {
		for _, i := range rand.Perm(len(group.Addresses)) {
			conn, err := m.dialServer(ctx, group.Addresses[i], config, h)
			for tries := 1; tries < group.Tries && errors.Is(err, errNotLeader); tries++ {
				conn, err = m.dialServer(ctx, group.Addresses[i], config, h)
			}
			if err == nil || refused(err) {
				return conn, err
			}
			failures = fmt.Errorf("%w; %s: %w", failures, group.Addresses[i], err)
		}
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
		err = errNotLeader
	}
	raw.Close()
	return nil, err
}
