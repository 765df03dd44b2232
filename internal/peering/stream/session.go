package stream

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/peering"
)

// A session is an authenticated stream. It is the same on the dialer and the acceptor.
type session struct {
	*Manager
	conn     net.Conn
	peer     *peering.Peering // as of connecting
	lastSend atomic.Pointer[time.Time]
	// readsDeltas is set once the peer has sent a meshUpdate. Every release that sends one understands a namesDelta.
	readsDeltas atomic.Bool
}

// replicate runs a stream until it fails or is superseded, and closes conn.
func (m *Manager) replicate(ctx context.Context, conn net.Conn, connect *peering.Connect) {
	defer conn.Close()
	if peering.Find(m.read(), connect.ID) == nil {
		return
	}
	stored, err := m.Log.Apply(ctx, connect)
	if err != nil {
		m.Logger.Warn("failed to start the peering stream", "peer_id", connect.ID, "error", err)
		return
	}
	s := &session{Manager: m, conn: conn, peer: stored.(*peering.Peering)}
	s.lastSend.Store(new(time.Now().UTC()))
	m.Logger.Info("peering stream connected", "peer", s.peer.Name)
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var tasks sync.WaitGroup
	for _, task := range []func(context.Context) error{s.export, s.receive, s.heartbeat, s.awaitSuperseded} {
		tasks.Go(func() { stop(task(running)) })
	}
	<-running.Done()
	conn.Close()
	tasks.Wait()
	if ctx.Err() == nil {
		m.Logger.Warn("peering stream closed", "peer", s.peer.Name, "error", context.Cause(running))
	}
	m.disconnect(ctx, s.peer)
}

func (s *session) send(u *update) error {
	s.lastSend.Store(new(time.Now().UTC()))
	return writeFrame(s.conn, u)
}

func (s *session) receive(ctx context.Context) error {
	in := newImporter(s.Log, s.peer)
	in.mesh.datacenter = s.Datacenter
	for {
		var u update
		if err := readFrame(s.conn, &u, maxUpdate, silenceTimeout); err != nil {
			return err
		}
		if u.Mesh != nil {
			s.readsDeltas.Store(true)
		}
		in.status.LastSend = s.lastSend.Load()
		if err := in.apply(ctx, &u); err != nil {
			return err
		}
	}
}

func (s *session) heartbeat(ctx context.Context) error {
	for {
		var u update
		s.advertise(&u)
		if err := s.send(&u); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, heartbeatInterval); err != nil {
			return err
		}
	}
}

// advertise adds the acceptor's addresses to an update.
func (s *session) advertise(u *update) {
	if !s.peer.Dials() {
		u.Addresses, u.Gateways = peering.Advertise(s.read(), s.peer.Mesh, s.Addresses(), s.Agents)
	}
}

// awaitSuperseded ends the session even while the exporter is blocked in a write.
func (s *session) awaitSuperseded(ctx context.Context) error {
	for {
		tx := s.Log.DB().Read()
		if !s.isCurrent(peering.Peerings.Get(tx, s.peer.Name)) {
			return peering.ErrSuperseded
		}
		if err := tx.Watch().Wait(ctx); err != nil {
			return err
		}
	}
}

func (s *session) isCurrent(p *peering.Peering) bool {
	return p != nil && p.ID == s.peer.ID && p.Stream == s.peer.Stream
}
