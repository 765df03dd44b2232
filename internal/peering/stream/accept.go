package stream

import (
	"context"
	"crypto/tls"
	"errors"
	"net"

	"lictor/internal/foundation/problem"
	"lictor/internal/peering"
	"lictor/internal/state"
)

// minSecretLength is the length of a 128-bit secret in base32.
const minSecretLength = 26

// TLSConfig returns the configuration for a client that offers peering.Protocol.
func (m *Manager) TLSConfig() (*tls.Config, error) {
	identity := peering.FindIdentity(m.read())
	if identity == nil {
		return nil, errors.New("this cluster has no peerings")
	}
	certificate, err := tls.X509KeyPair([]byte(identity.Certificate), []byte(identity.PrivateKey))
	return &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13, NextProtos: []string{peering.Protocol}, SessionTicketsDisabled: true}, err
}

// Accept takes ownership of a TLS connection from a dialer. It returns after reading the first frame.
func (m *Manager) Accept(conn net.Conn) {
	var h hello
	if readFrame(conn, &h, maxHello, handshakeTimeout) == nil {
		if m.spawn(func(ctx context.Context) { m.serve(ctx, conn, &h) }) {
			return
		}
		_ = writeFrame(conn, new(unavailable)) // the dialer retries either way
	}
	conn.Close()
}

func (m *Manager) serve(ctx context.Context, conn net.Conn, h *hello) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	reply := m.authenticate(ctx, h)
	if reply == accepted {
		reply = m.execute(ctx, h)
	}
	if reply == denied {
		m.Problems.Refuse(problem.PeeringRefused, conn.RemoteAddr().String(), errors.New("its peering token or secret is invalid, used or replaced"))
	}
	if writeFrame(conn, &reply) == nil && reply == accepted && h.Operation == opStream {
		m.replicate(ctx, conn, &peering.Connect{ID: h.PeerID, StreamHash: peering.Hash(h.StreamSecret), Datacenter: h.Datacenter, Certificate: h.Certificate})
	}
}

// authenticate keeps unauthenticated clients from causing Raft writes. The commands check the secrets again.
func (m *Manager) authenticate(ctx context.Context, h *hello) string {
	// A deposed leader must not report a new peering as deleted.
	if _, err := m.Log.ReadBarrier(ctx, state.ReadOptions{Consistency: state.Consistent}); err != nil {
		return unavailable
	}
	tx := m.read()
	p, secrets := peering.Find(tx, h.PeerID), peering.SecretsOf(tx, h.PeerID)
	switch {
	case p == nil || p.State == peering.Terminated:
		return deleted
	case p.Dials() || len(h.StreamSecret) < minSecretLength:
	case secrets.AcceptsStream(peering.Hash(h.StreamSecret)), h.Operation == opRedeem && secrets.AcceptsToken(peering.Hash(h.TokenSecret)):
		return accepted
	}
	return denied
}

func (m *Manager) execute(ctx context.Context, h *hello) string {
	var command state.Command
	switch {
	case h.Operation == opRedeem:
		command = &peering.Redeem{ID: h.PeerID, TokenHash: peering.Hash(h.TokenSecret), StreamHash: peering.Hash(h.StreamSecret)}
	case h.Operation == opTerminate:
		command = &peering.Terminate{ID: h.PeerID, StreamHash: peering.Hash(h.StreamSecret)}
	case h.Operation == opStream && peering.ValidateRemote(h.Datacenter, h.Certificate) == nil:
		return accepted
	default:
		return denied
	}
	p := peering.Find(m.read(), h.PeerID)
	switch _, err := m.Log.Apply(ctx, command); {
	case err == nil:
		if h.Operation == opTerminate && p != nil {
			m.Logger.Info("peer has deleted the peering", "peer", p.Name)
		}
		return accepted
	case errors.Is(err, peering.ErrInvalidToken), errors.Is(err, peering.ErrSuperseded):
		return denied
	}
	return unavailable
}
