package server

import (
	"context"
	"slices"

	"lictor/gossip"
	"lictor/internal/enrollment"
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
		PrepareEviction: s.prepareEviction,
		Evict: func(ctx context.Context) error {
			return s.leaderLoop.members.evictAll(ctx, s.Raft.DB().Read().Unwatched())
		},
		BootstrapACLs: func(ctx context.Context, secret string) error { return s.services.acl.Initialize(ctx, secret) }})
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
