package server

import (
	"context"

	"lictor/internal/foundation/release"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// releases describes the previous release and this one: see raftstore.FeatureGate.
// Only what an operator turns on is a named feature. Any other change to replicated data makes its release Finalizable, and
// checks raftstore.FinalizedFor.
func releases() raftstore.Releases {
	return raftstore.Releases{Previous: release.Previous, Current: release.Current}
}

// newUpgradeService builds the service behind lictor operator upgrade.
func (s *Server) newUpgradeService(gate *raftstore.FeatureGate) *raftstore.UpgradeService {
	probe := func(ctx context.Context, t rpc.Target) error {
		_, err := logStats(ctx, s.Router, t)
		return err
	}
	return &raftstore.UpgradeService{Gate: gate, Members: s.directory.servers, Probe: probe}
}
