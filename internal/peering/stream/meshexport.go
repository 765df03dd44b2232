package stream

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/peering"
	"lictor/internal/peering/peermesh"
	"lictor/internal/state"
)

// meshExport is what an exporter has sent about this cluster's mesh.
type meshExport struct {
	evaluator peermesh.Evaluator
	agents    peering.Agents
	agentsAt  time.Time
	trust     *catalog.PeerTrust
	gateways  []catalog.PeerGateway
	services  map[string]*catalog.PeerService // by lower-case name
	problems  map[string]bool                 // that the last round has logged
}

// awaitChange also returns when an agent's release may have changed the gateways or the health of an export, because gossip is not part of the state.
func (e *exporter) awaitChange(ctx context.Context, watch *state.WatchSet) error {
	if !e.peer.Mesh {
		return watch.Wait(ctx)
	}
	for {
		if time.Since(e.mesh.agentsAt) >= peermesh.AgentsInterval && e.readAgents() {
			return nil
		}
		period, cancel := context.WithTimeout(ctx, peermesh.AgentsInterval)
		err := watch.Wait(period)
		if cancel(); err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

func (e *exporter) readAgents() (changed bool) {
	agents := e.Agents()
	if changed = !maps.Equal(agents, e.mesh.agents); changed {
		e.mesh.evaluator = peermesh.Evaluator{Datacenter: e.Datacenter, Agents: agents}
	}
	e.mesh.agents, e.mesh.agentsAt = agents, time.Now()
	return changed
}

// meshRound queues the changes of the roots, the gateways and the mesh services among names.
func (e *exporter) meshRound(tx *state.Tx, names []string) error {
	m := &e.mesh
	if m.agents == nil {
		e.readAgents()
	}
	trust, err := peermesh.TrustFor(tx, e.Datacenter, e.peer.Name)
	if err != nil || trust == nil {
		e.logProblems([]error{err})
		e.queuePeer(nil, nil)
		m.services = nil
		return nil
	}
	e.queuePeer(trust, peering.Gateways(tx, m.agents))
	services, problems := m.evaluator.Services(tx, names)
	e.logProblems(problems)
	for _, name := range slices.Sorted(maps.Keys(m.services)) {
		if services[name] == nil {
			u := e.pendingMesh(len(name))
			u.Delete = append(u.Delete, name)
		}
	}
	for _, name := range names {
		name = strings.ToLower(name)
		if s := services[name]; s != nil && !sameService(m.services[name], s) {
			b, _ := s.MarshalMsg(nil) // it has no value that can fail
			u := e.pendingMesh(len(b))
			u.Put = append(u.Put, b)
		}
		if e.size >= batchSize {
			if err := e.flush(); err != nil {
				return err
			}
		}
	}
	m.services = services
	return nil
}

func (e *exporter) queuePeer(trust *catalog.PeerTrust, gateways []catalog.PeerGateway) {
	if reflect.DeepEqual(trust, e.mesh.trust) && slices.Equal(gateways, e.mesh.gateways) {
		return
	}
	e.mesh.trust, e.mesh.gateways = trust, gateways
	u := e.pendingMesh(1)
	if u.HasPeer = true; trust != nil {
		u.Trust, _ = trust.MarshalMsg(nil) // neither type has a value that can fail
	}
	for _, g := range gateways {
		b, _ := g.MarshalMsg(nil)
		u.Gateways = append(u.Gateways, b)
	}
	e.advertise(&e.pending) // the gateway that carries this stream may be about to stop
}

// pendingMesh returns the pending update, to which the caller adds size bytes.
func (e *exporter) pendingMesh(size int) *meshUpdate {
	if e.pending.Mesh == nil {
		e.pending.Mesh = new(meshUpdate)
	}
	e.size += size
	return e.pending.Mesh
}

func (e *exporter) logProblems(problems []error) {
	current := map[string]bool{}
	for _, err := range problems {
		if err == nil {
			continue
		}
		if !e.mesh.problems[err.Error()] {
			e.Logger.Warn("failed to export for mesh traffic", "peer", e.peer.Name, "error", err)
		}
		current[err.Error()] = true
	}
	e.mesh.problems = current
}
