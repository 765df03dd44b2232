package server

import (
	"lictor/internal/mesh/ca"
	"lictor/raftstore"
)

func (s *Server) newRootPruner(service *ca.Service, gate *raftstore.FeatureGate) *ca.RootPruner {
	// Signing an intermediate requires ca.Feature. The WAN pool also shows the secondaries of a cluster that was imported from Consul.
	federated := func() bool {
		signedIntermediate := raftstore.RequiredFeatures.Get(gate.Node.DB().ReadUnwatched(), ca.Feature) != nil
		return signedIntermediate || len(s.Federation.Datacenters()) > 1
	}
	// A secondary of 0.12.0 would delete the cross-signature together with the root.
	postponed := func() bool { return s.Federation.HasReleaseBefore("0.13.0") }
	return &ca.RootPruner{CA: service, Federated: federated, Postponed: postponed, Logger: s.Log.With("module", "agent.server.connect")}
}
