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
	return enrollment.New(enrollment.Config{Log: s.Raft, Logger: s.Log.With("module", "agent.enrollment"), Problems: s.Problems,
		Datacenter: s.Settings.Node.Datacenter, Domain: s.Settings.DNS.Domain, Node: s.Settings.Node.Name, LAN: s.LAN, Keyring: keyring.Keyring,
		CheckAdoption: s.checkAdoption, Voters: voters, Audit: s.OnEnroll,
		PrepareEviction: s.prepareEviction, Primary: s.Settings.Federate.Primary, WANServers: s.WANServers, CallDatacenter: s.CallDatacenter,
		Evict: func(ctx context.Context) error {
			return s.leaderLoop.members.evictAll(ctx, s.Raft.DB().ReadUnwatched())
		},
		BootstrapACLs: func(ctx context.Context, secret string) error { return s.services.acl.Initialize(ctx, secret) }})
}

// WANServers returns the servers in the WAN pool, or nil without that pool.
func (s *Server) WANServers() []gossip.Member {
	if s.WAN == nil {
		return nil
	}
	return s.WAN.Servers()
}

// newKeyring builds the service behind lictor keyring. With enrollment, only the primary datacenter changes the WAN keys.
func (s *Server) newKeyring() *gossip.Service {
	if s.Settings.Enrollment.Enabled {
		return &gossip.Service{LAN: s.LAN, Datacenter: s.Settings.Node.Datacenter, Separate: true}
	}
	return &gossip.Service{LAN: s.LAN, WAN: s.WAN, Datacenter: s.Settings.Node.Datacenter}
}

// enrolledFederation returns nil unless this server is enrolled and its cluster is federated.
func (s *Server) enrolledFederation() *enrollment.Federation {
	if !s.Settings.Enrollment.Enabled {
		return nil
	}
	return enrollment.FederationOf(s.Raft.DB().ReadUnwatched())
}

// isEnrolledDatacenter implements federation.Config.IsEnrolled.
func (s *Server) isEnrolledDatacenter(name string) bool {
	return slices.ContainsFunc(s.enrolledFederation().Others(s.Settings.Node.Datacenter), func(d enrollment.Datacenter) bool { return d.Name == name })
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
