package server

import (
	"context"
	"slices"
	"sync"
	"time"

	"lictor/raftstore"
)

const (
	// transferTimeout limits the leadership transfer before shutdown.
	transferTimeout = 2 * time.Second
	// finishTimeout limits the wait for in-flight RPCs at shutdown.
	finishTimeout = 500 * time.Millisecond
	// removalTimeout limits a leaving server's wait for its removal from Raft.
	removalTimeout = 5 * time.Second
)

// TransferLeadership transfers leadership if this server has it, and reports whether other voters exist.
func (s *Server) TransferLeadership(ctx context.Context) (others bool) {
	if s.Raft == nil {
		return false
	}
	servers, _, err := s.Raft.Servers()
	if err != nil || !hasOtherVoter(servers, s.NodeID) {
		return false
	}
	if !s.Raft.IsLeader() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if err := s.Raft.StepDown(ctx); err != nil {
		s.Log.Warn("failed to transfer leadership", "error", err)
	}
	return true
}

// Drain finishes in-flight RPCs and rejects new ones, which callers retry on another server.
func (s *Server) Drain() {
	if s.calls == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), finishTimeout)
	defer cancel()
	if s.consul != nil {
		var consul sync.WaitGroup
		defer consul.Wait()
		consul.Go(func() { s.consul.Drain(ctx) })
	}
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

// AwaitRemoval waits until the leader has removed this server from Raft, and for at least leave_drain_time.
func (s *Server) AwaitRemoval(ctx context.Context) {
	drained := time.NewTimer(s.Settings.Raft.Performance.LeaveDrainTime)
	defer drained.Stop()
	waitCtx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	err := s.Raft.AwaitRemoval(waitCtx, s.isPeer)
	s.Router.Removed.Store(true)
	if err != nil {
		s.Log.Warn("this server has not been removed from the Raft configuration; check lictor operator raft list-peers", "error", err)
	}
	select {
	case <-drained.C:
	case <-ctx.Done():
	}
}

// peerQueryTimeout limits each RPC made by isPeer.
const peerQueryTimeout = time.Second

// isPeer queries other servers for whether this one is still a Raft peer, because a removed server is not notified.
func (s *Server) isPeer(ctx context.Context) (member bool, err error) {
	for _, t := range s.Router.Servers.All() {
		if t.ID == s.NodeID {
			continue
		}
		var peers []string
		callCtx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
		err = s.Router.CallServer(callCtx, t, raftstore.PeersMethod.Name, new(struct{}), &peers)
		cancel()
		if err == nil && slices.Contains(peers, t.Address) { // ignore servers that are not peers yet
			return slices.Contains(peers, s.Settings.Network.Endpoints.RPCAdvertise.String()), nil
		}
	}
	return true, err
}
