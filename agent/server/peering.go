package server

import (
	"context"
	"strings"

	"lictor/gossip"
	"lictor/internal/foundation/release"
	"lictor/internal/foundation/telemetry"
	"lictor/internal/grpcserver"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/peering/stream"
	"lictor/raftstore"
)

// newPeering builds the peering service and the stream manager.
func (s *Server) newPeering(features *raftstore.FeatureGate) (*peering.Service, *stream.Manager) {
	dc := s.Settings.Node.Datacenter
	streams := &stream.Manager{Log: s.Raft, Logger: s.Log.With("module", "agent.server.peering"), Problems: s.Problems, Datacenter: dc,
		Addresses: s.directory.peeringAddresses, Dial: s.DialPeer, Agents: func() peering.Agents { return PeerAgents(s.directory.lan) }}
	return &peering.Service{Log: s.Raft, Logger: streams.Logger, Enabled: s.Settings.Peering.Enabled, Datacenter: dc, Addresses: s.directory.peeringAddresses,
		MeshEnabled: s.Settings.Mesh.Connect.Enabled, RequireFeature: features.Require, Dialer: streams, Agents: streams.Agents}, streams
}

// PeerAgents says which members of the LAN pool can serve proxies that peers call.
func PeerAgents(lan *gossip.Pool) peering.Agents {
	agents := peering.Agents{}
	for _, m := range lan.Members() {
		if m.Status != gossip.StatusLeft {
			agents[strings.ToLower(m.Name)] = release.AtLeast(m.Meta.Release, release.Previous)
		}
	}
	return agents
}

// PeeringHandoff returns the handler of peering connections on the gRPC TLS port, or nil if peering is disabled.
func (s *Server) PeeringHandoff() *grpcserver.Handoff {
	if !s.Settings.Peering.Enabled {
		return nil
	}
	streams := s.services.peerStreams
	return &grpcserver.Handoff{Protocol: peering.Protocol, TLSConfig: streams.TLSConfig, Accept: streams.Accept}
}

func (l *leaderLoop) runPeering(ctx context.Context) {
	if l.settings.Peering.Enabled {
		l.services.peerStreams.Run(ctx)
	}
}

// peering emits, on the leader, the health and number of exported services of each established peering.
func (g featureGauges) peering(emit telemetry.Emit) {
	tx := g.node.DB().ReadUnwatched()
	for p := range peering.Peerings.All(tx) {
		healthy, established := map[string]float64{peering.Active: 1, peering.Failing: 0}[p.State]
		if !established || !g.node.IsLeader() {
			continue
		}
		labels := []telemetry.Label{{Name: "peer_name", Value: p.Name}, {Name: "peer_id", Value: p.ID}}
		emit("peering.healthy", healthy, labels...)
		names, _ := configentry.ExportedTo(tx, p.Name)
		emit("peering.exported_services", float64(len(names)), labels...)
	}
}
