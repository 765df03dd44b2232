package server

import (
	"context"

	"lictor/catalog"
	"lictor/catalog/timeline"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/kv/history"
	"lictor/raftstore"
)

// releases lists the releases, oldest first, with the server features that each introduced: see raftstore.FeatureGate.
// Names are stored and must not change. Keep them short, since all gossip tags share 512 bytes.
func releases() raftstore.Releases {
	return raftstore.Releases{
		{Version: "0.1.0"},
		{Version: "0.2.0", Explicit: []string{history.Feature, catalog.PortsFeature, peering.Feature}, Automatic: []string{ca.Feature}},
		{Version: "0.3.0", Explicit: []string{catalog.MaintenanceFeature, catalog.ServerChecksFeature, quota.Feature},
			Automatic: []string{catalog.SessionChecksFeature, timeline.Feature, catalog.ThresholdsFeature, history.UndoFeature}, Finalizable: true},
	}
}

// Features lists the server features that this version advertises in gossip.
func Features() []string { return releases().Features() }

// newUpgradeService builds the service behind lictor operator upgrade.
func (s *Server) newUpgradeService(gate *raftstore.FeatureGate) *raftstore.UpgradeService {
	probe := func(ctx context.Context, t rpc.Target) error {
		_, err := logStats(ctx, s.Router, t)
		return err
	}
	return &raftstore.UpgradeService{Gate: gate, Members: s.servers, Probe: probe, AfterFinalize: s.startAutomaticFeatures, Unrecorded: func(tx *state.Tx) []raftstore.UsedFeature {
		if configentry.UsesVersion1(tx) {
			return []raftstore.UsedFeature{{Name: "config-entries-v1", Release: "0.2.0"}}
		}
		return nil
	}}
}

// startAutomaticFeatures starts the features that waited for the upgrade to be finalized.
func (s *Server) startAutomaticFeatures(ctx context.Context) {
	s.syncHealthHistory(ctx)
	s.services.kvHistory.Upgrade(ctx)
}

// advertisedFeatures returns the features of a server according to gossip.
func (s *Server) advertisedFeatures(id string) []string {
	if id == s.NodeID {
		return Features()
	}
	for _, m := range s.LAN.Members() {
		if m.Meta.Server && m.Meta.ID == id {
			return m.Meta.ServerFeatures
		}
	}
	return nil
}
