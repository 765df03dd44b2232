package server

import (
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// leaderChanged runs after each leader change, and when this server stalls or recovers.
func (s *Server) leaderChanged() {
	s.Views.SetStalled(s.Raft.Stalled())
	s.Router.Servers.LeaderChanged()
}

// refuseIfStalled sends another agent's read of this datacenter to another server. Without a leader all servers may be stalled, and
// stale reads must continue.
func (s *Server) refuseIfStalled(h rpc.Header) error {
	if s.Raft.Stalled() && s.Raft.HearsLeader() && !s.Router.IsRemote(h) {
		return state.ErrStalled
	}
	return nil
}
