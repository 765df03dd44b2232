package server

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"lictor/agent/config"
	"lictor/agent/router"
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

// A Departure takes this server out of Raft gracefully.
type Departure struct {
	node     *raftstore.Node
	route    *router.Router
	settings *config.Config
	log      *slog.Logger
}

// TransferLeadership transfers leadership if this server has it, and reports whether other voters exist.
func (d *Departure) TransferLeadership(ctx context.Context) (others bool) {
	servers, _, err := d.node.Servers()
	if err != nil || !hasOtherVoter(servers, d.node.ID) {
		return false
	}
	if !d.node.IsLeader() {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	if err := d.node.StepDown(ctx); err != nil {
		d.log.Warn("failed to transfer leadership", "error", err)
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
func (d *Departure) AwaitRemoval(ctx context.Context) {
	drained := time.NewTimer(d.settings.Raft.Performance.LeaveDrainTime)
	defer drained.Stop()
	waitCtx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	err := d.node.AwaitRemoval(waitCtx, d.isPeer)
	d.route.Removed.Store(true)
	if err != nil {
		d.log.Warn("this server has not been removed from the Raft configuration; check lictor operator raft list-peers", "error", err)
	}
	select {
	case <-drained.C:
	case <-ctx.Done():
	}
}

// peerQueryTimeout limits each RPC made by isPeer.
const peerQueryTimeout = time.Second

// isPeer queries other servers for whether this one is still a Raft peer, because a removed server is not notified.
func (d *Departure) isPeer(ctx context.Context) (member bool, err error) {
	for _, t := range d.route.Servers.All() {
		if t.ID == d.node.ID {
			continue
		}
		var peers []string
		callCtx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
		err = d.route.CallServer(callCtx, t, raftstore.PeersMethod.Name, new(struct{}), &peers)
		cancel()
		if err == nil && slices.Contains(peers, t.Address) { // ignore servers that are not peers yet
			return slices.Contains(peers, d.settings.Network.Endpoints.RPCAdvertise.String()), nil
		}
	}
	return true, err
}
