package server

import (
	"slices"

	"lictor/internal/rpc"
	"lictor/raftstore"
)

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
