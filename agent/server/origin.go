package server

import (
	"context"
	"slices"

	"lictor/agent/config"
	"lictor/internal/acl"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/peering"
	"lictor/internal/replicator"
	"lictor/internal/state"
	"lictor/raftstore"
)

// dataOrigin returns the origin that this datacenter sends to its replicas.
func dataOrigin(tx *state.Tx) *replicator.Origin {
	if first := raftstore.FirstAncestor(tx.Unwatched()); first != "" { // only a restore changes it, which fires every watch
		return &replicator.Origin{Cluster: first, Restored: true}
	}
	restored := tx.Restored() > 0
	return &replicator.Origin{Cluster: raftstore.ClusterID(tx), Restored: restored, Unknown: restored}
}

// caRootsWithOrigin serves ca.RootsQuery.
func (s *services) caRootsWithOrigin(tx *state.Tx, az acl.Authorizer, q *struct{}) (*ca.Roots, uint64, error) {
	roots, index, err := s.ca.Roots(tx, az, q)
	if err == nil {
		roots.Origin, roots.PeerMesh = dataOrigin(tx), raftstore.RequiredFeatures.Get(tx, peering.MeshFeature) != nil
		roots.GatewayFederation = federationstate.Enabled(tx)
	}
	if err == nil && (roots.PeerMesh || roots.GatewayFederation) {
		index = max(index, tx.Unwatched().Changed(raftstore.RequiredFeatures.Name()))
	}
	return roots, index, err
}

func (s *Server) newOriginGuard(node *raftstore.Node) *replicator.Guard {
	return &replicator.Guard{Log: node, Retired: s.isRetiredSource, Logger: s.Log.With("module", "agent.server.replication")}
}

// isRetiredSource implements replicator.Guard.Retired. Most servers must agree, or the election of one misconfigured server would
// resume a stopped replication.
func (s *Server) isRetiredSource(ctx context.Context, source replicator.Source) bool {
	key, configured := primaryKey, source.Datacenter == s.Settings.Primary()
	if source.Role == replicator.RoleKV {
		key = kvReplicationKey
		configured = slices.ContainsFunc(s.Current().Replicate.KV, func(r config.KVReplication) bool { return r.Datacenter == source.Datacenter })
	}
	return !configured && s.services.autopilot.CompareSettings(ctx).MajorityShares(key)
}

// checkPrimaryOrigin returns an error if a response of the primary datacenter must not be replicated.
func (s *Server) checkPrimaryOrigin(ctx context.Context, origin *replicator.Origin) error {
	return s.services.origins.Check(ctx, replicator.Source{Role: replicator.RolePrimary, Datacenter: s.Settings.Primary()}, origin)
}
