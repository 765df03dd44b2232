package server

import (
	"context"
	"slices"

	"lictor/gossip"
	"lictor/internal/enrollment"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

// newEnrollment builds the enrollment service. It uses s.services only once it serves requests.
func (s *Server) newEnrollment(features *raftstore.FeatureGate, keyring *gossip.Service) *enrollment.Service {
	voters := func() int {
		peers, _, _ := s.Raft.Servers() // an error counts as none
		return len(slices.DeleteFunc(peers, func(p raftstore.Server) bool { return !p.Voter }))
	}
	return enrollment.New(enrollment.Config{Log: s.Raft, Logger: s.Log.With("module", "agent.enrollment"),
		Datacenter: s.Settings.Node.Datacenter, Domain: s.Settings.DNS.Domain, LAN: s.LAN, Keyring: keyring.Keyring,
		RequireFeature: features.Require, CheckAdoption: s.checkAdoption, Voters: voters, Audit: s.OnEnroll,
		BootstrapACLs: func(ctx context.Context, secret string) error { return s.services.acl.Initialize(ctx, secret) }})
}

// adoptionRelease is the last finalizable release before enrollment.
const adoptionRelease = "0.4.0"

// checkAdoption implements enrollment.Config.CheckAdoption.
func (s *Server) checkAdoption(root string) error {
	trusted, _ := s.TLS.ServerTrust()
	switch {
	case !s.Settings.ACL.Enabled || !s.LAN.Encrypted():
		return rpc.Errorf(rpc.Invalid, "enrollment needs ACLs and gossip encryption")
	case s.Settings.Primary() != "" || len(s.Federation.DatacenterNames()) > 1:
		return rpc.Errorf(rpc.Invalid, "enrollment does not support WAN federation: keep the directory of lictor init, or use cluster peering")
	case !raftstore.FinalizedFor(s.Raft.DB().Read().Unwatched(), adoptionRelease):
		return rpc.Errorf(rpc.Invalid, "enrollment needs a finalized upgrade: run lictor operator upgrade finalize")
	case !slices.Equal(trusted, []string{root}):
		return rpc.Errorf(rpc.Invalid, "the leader must trust this CA and no other: use the current directory, and finish any CA rotation first")
	}
	return nil
}

// found applies the record of lictor cluster create, if this server has one.
func (l *leaderLoop) found(ctx context.Context) error {
	if l.founding == nil {
		return nil
	}
	if f := l.founding(); f != nil {
		return l.services.enrollment.Found(ctx, f)
	}
	return nil
}
