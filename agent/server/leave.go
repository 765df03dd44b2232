package server

import (
	"context"
	"slices"
	"time"

	"lictor/raftstore"
)

const (
	// handoverTimeout bounds the search for a new leader before this one stops.
	handoverTimeout = 2 * time.Second
	// finishTimeout bounds the wait for calls of other agents that are under way when a server stops.
	finishTimeout = 500 * time.Millisecond
	// removalTimeout bounds the wait of a leaving server for the others to take its vote.
	removalTimeout = 5 * time.Second
)

// TransferLeadership makes another server the leader, if this one is, and tells whether there are other voters.
func (s *Server) TransferLeadership(ctx context.Context) (others bool) {
	if s.Raft == nil {
		return false
	}
	servers, _, err := s.Raft.Servers()
	if err != nil || !hasOtherVoter(servers, s.NodeID) {
		return false
	}
	if !s.Raft.Leads() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, handoverTimeout)
	defer cancel()
	if err := s.Raft.Handover(ctx); err != nil {
		s.Log.Warn("failed to hand the leadership over", "error", err)
	}
	return true
}

// Drain answers the calls of other agents that this server has taken, and takes no more. Whoever is refused asks another server.
func (s *Server) Drain() {
	if s.calls == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
	defer cancel()
	s.calls.Drain(ctx)
}

func hasOtherVoter(servers []raftstore.Server, id string) bool {
	for _, s := range servers {
		if s.Voter && s.ID != id {
			return true
		}
	}
	return false
}

// AwaitRemoval waits until the leader has taken this server out of the cluster, so that the cluster does not count on it any
// more, and for leave_drain_time at least.
func (s *Server) AwaitRemoval(ctx context.Context) {
	drained := time.NewTimer(s.Cfg.Raft.Performance.LeaveDrainTime)
	defer drained.Stop()
	waiting, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	err := s.Raft.Removed(waiting, s.isPeer)
	s.Router.Removed.Store(true)
	if err != nil {
		s.Log.Warn("the other servers have not yet removed this one from the cluster", "error", err)
	}
	select {
	case <-drained.C:
	case <-ctx.Done():
	}
}

// peerQueryTimeout bounds a question to one server.
const peerQueryTimeout = time.Second

// isPeer tells whether this server is a member of the cluster, as the first other member that answers knows it: who is taken
// out does not hear of it.
func (s *Server) isPeer(ctx context.Context) (member bool, err error) {
	for _, t := range s.Router.Servers.All() {
		if t.ID == s.NodeID {
			continue
		}
		var peers []string
		bounded, cancel := context.WithTimeout(ctx, peerQueryTimeout)
		err = s.Router.CallServer(bounded, t, raftstore.PeersMethod.Name, new(struct{}), &peers)
		cancel()
		if err == nil && slices.Contains(peers, t.Address) { // one that is not a member yet knows nothing
			return slices.Contains(peers, s.Cfg.Network.Endpoints.RPCAdvertise.String()), nil
		}
	}
	return true, err
}
