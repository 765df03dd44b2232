package server

import (
	"context"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/catalog/preparedquery"
	"lictor/catalog/timeline"
	"lictor/internal/enrollment"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/quota"
	"lictor/internal/rpc"
	"lictor/internal/schema"
	"lictor/internal/state"
	"lictor/kv/history"
	"lictor/raftstore"
)

// releases lists the releases, oldest first, with the features that each introduced: see raftstore.FeatureGate.
// Agents advertise only their release, so the row of a published release must never change.
//
// After 0.4.0, only what an operator turns on is a named feature. Any other change to replicated data makes its release
// Finalizable, and checks raftstore.FinalizedFor.
func releases() raftstore.Releases {
	return raftstore.Releases{
		{Version: "0.1.0"},
		{
			Version: "0.2.0",
			Explicit: []raftstore.Feature{
				{Name: history.Feature, Title: "KV history"},
				{Name: catalog.PortsFeature, Title: "named ports"},
				{Name: peering.Feature, Title: "cluster peering"},
			},
			Automatic: []raftstore.Feature{
				{Name: ca.Feature, Title: "shared CA root"},
			},
			Unrecorded: []raftstore.Feature{
				{Name: configentry.Version1Feature, Title: "config entries that 0.1.0 applies differently"},
				{Name: catalog.ProxyFieldsFeature, Title: "proxy settings that 0.1.0 lacks"},
			},
		},
		{
			Version: "0.3.0", Finalizable: true,
			Explicit: []raftstore.Feature{
				{Name: catalog.MaintenanceFeature, Title: "maintenance mode through the catalog"},
				{Name: catalog.ServerChecksFeature, Title: "external checks and cluster registration"},
				{Name: quota.Feature, Title: "quotas"},
			},
			Automatic: []raftstore.Feature{
				{Name: catalog.SessionChecksFeature, Title: "session checks"},
				{Name: timeline.Feature, Title: "health history"},
				{Name: catalog.ThresholdsFeature, Title: "check thresholds"},
				{Name: history.UndoFeature, Title: "KV undo"},
			},
		},
		{
			Version: "0.4.0", Finalizable: true,
			Explicit: []raftstore.Feature{
				{Name: preparedquery.ConditionsFeature, Title: "conditions in query templates"},
				{Name: ca.VaultFeature, Title: "Vault as the CA provider"},
			},
			Automatic: []raftstore.Feature{
				{Name: timeline.ClockFeature, Title: "health history clock correction"},
				{Name: history.BoundsFeature, Title: "KV undo bounds"},
				{Name: clusterreg.RulesFeature, Title: "cluster registration rules"},
				{Name: schema.TxnCleanupFeature, Title: "check cleanup in transactions"},
				{Name: timeline.EvictionFeature, Title: "health history eviction order"},
				{Name: ca.RemovalFeature, Title: "removal of CA roots"},
			},
		},
		{Version: "0.5.0"},
		{Version: "0.6.0", Explicit: []raftstore.Feature{{Name: enrollment.Feature, Title: "enrollment"}}},
		{Version: "0.7.0", Finalizable: true},
		{Version: "0.7.1"},
		{Version: "0.7.2"},
		{Version: "0.8.0"},
		{Version: "0.9.0", Explicit: []raftstore.Feature{{Name: peering.MeshFeature, Title: "mesh traffic between peers"}}},
		{Version: "0.10.0", Explicit: []raftstore.Feature{{Name: federationstate.Feature, Title: "WAN federation through mesh gateways"}}},
		{Version: "0.11.0"},
		{Version: "0.12.0"},
	}
}

// newUpgradeService builds the service behind lictor operator upgrade.
func (s *Server) newUpgradeService(gate *raftstore.FeatureGate, all *services) *raftstore.UpgradeService {
	probe := func(ctx context.Context, t rpc.Target) error {
		_, err := logStats(ctx, s.Router, t)
		return err
	}
	unrecorded := func(tx *state.Tx) []string {
		if configentry.UsesVersion1(tx) {
			return []string{configentry.Version1Feature}
		}
		return nil
	}
	return &raftstore.UpgradeService{Gate: gate, Members: s.directory.servers, Probe: probe, Unrecorded: unrecorded, AfterFinalize: all.startAutomaticFeatures}
}

// startAutomaticFeatures starts the features that waited for the upgrade to be finalized.
func (s *services) startAutomaticFeatures(ctx context.Context) {
	s.syncHealthHistory(ctx)
	s.kvHistory.Upgrade(ctx)
}

// configEntryVersion returns the highest version of config entry commands that every Raft peer can apply.
func configEntryVersion(gate *raftstore.FeatureGate) int {
	if gate.PeersSupport(configentry.Version1Feature) {
		return 1
	}
	return 0
}
