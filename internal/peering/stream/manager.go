// Package stream replicates exported services between the leaders of peered clusters, over one TLS connection per peering.
// Each connection starts with a full sync and continues with changed instances, so nothing about it needs to be persisted.
package stream

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/peering"
	"lictor/internal/state"
)

const (
	handshakeTimeout  = 5 * time.Second
	heartbeatInterval = 5 * time.Second
	silenceTimeout    = 20 * time.Second // a stream fails after this long without a frame
)

// A Manager runs a server's peering streams.
type Manager struct {
	Log        state.Log
	Logger     *slog.Logger
	Problems   *problem.Tracker
	Datacenter string
	Addresses  func() []string // gRPC TLS addresses of this cluster's servers
	Agents     func() peering.Agents
	Dial       func(ctx context.Context, address string) (net.Conn, error)

	mu      sync.Mutex      // guards leading, and orders adding tasks before waiting for them
	leading context.Context // nil unless Run is active
	tasks   sync.WaitGroup  // stopped by Run
}

// Run dials and accepts streams until ctx ends. It is a leader task.
func (m *Manager) Run(ctx context.Context) {
	for ctx.Err() == nil {
		m.runUntilRestore(ctx)
	}
}

// runUntilRestore closes all streams after a snapshot restore, because both directions then need a full sync.
func (m *Manager) runUntilRestore(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer m.tasks.Wait()
	defer cancel()
	first := m.Log.DB().Read()
	watch := first.Watch() // unlike the transaction, it does not keep that state in memory
	for p := range peering.Peerings.All(first) {
		if p.State == peering.Active { // under an earlier leader
			m.disconnect(ctx, p)
		}
	}
	for r := range peering.Routes.All(first.Unwatched()) {
		m.dropRoute(ctx, r.ID)
	}
	m.mu.Lock()
	m.leading = ctx
	m.mu.Unlock()
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.leading = nil
	}()
	dialing := map[string]bool{}
	for {
		tx := m.Log.DB().Read()
		if watch.Abandoned() {
			return
		}
		dialing = m.startDialers(tx, dialing)
		if tx.Watch().Wait(ctx) != nil {
			return
		}
	}
}

// startDialers starts a dial loop for each new stream secret, and returns the current secrets.
func (m *Manager) startDialers(tx *state.Tx, started map[string]bool) map[string]bool {
	tx.Changed(peering.Peerings.Name())
	tx = tx.Unwatched()
	current := map[string]bool{}
	for p := range peering.Peerings.All(tx) {
		if secret := peering.SecretsOf(tx, p.ID).StreamSecret; secret != "" {
			if current[secret] = true; !started[secret] {
				m.spawn(func(ctx context.Context) { m.dialLoop(ctx, p, secret) })
			}
		}
	}
	return current
}

// spawn starts a task that ends with leadership. It returns false on a follower.
func (m *Manager) spawn(task func(context.Context)) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	ctx := m.leading
	if ctx != nil {
		m.tasks.Go(func() { task(ctx) })
	}
	return ctx != nil
}

func (m *Manager) read() *state.Tx { return m.Log.DB().ReadUnwatched() }

func (m *Manager) disconnect(ctx context.Context, p *peering.Peering) {
	if current := peering.Find(m.read(), p.ID); ctx.Err() != nil || current == nil || current.Stream != p.Stream {
		return
	}
	if _, err := m.Log.Apply(ctx, &peering.Disconnect{ID: p.ID, Stream: p.Stream}); err != nil && ctx.Err() == nil {
		m.Logger.Warn("failed to mark the peering as failing", "peer", p.Name, "error", err)
	}
}
