package server

import (
	"context"
	"net"
	"path/filepath"
	"time"

	"lictor/agent/router"
	"lictor/internal/foundation/logging"
	"lictor/internal/rpc"
	"lictor/internal/schema"
	"lictor/internal/state"
	"lictor/raftstore"
)

// readIndex gets from the leader the index that a follower must apply before a read.
func (s *Server) readIndex(ctx context.Context, q raftstore.ReadIndex) (raftstore.ReadPoint, error) {
	t, ok := s.leader()
	if !ok || t.ID == s.NodeID {
		return raftstore.ReadPoint{}, state.ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(ctx, readIndexTimeout)
	defer cancel()
	var point raftstore.ReadPoint
	err := s.Router.CallServer(ctx, t, raftstore.ReadIndexMethod.Name, &q, &point)
	return point, err
}

// readIndexTimeout limits the wait for a leader that may have failed.
const readIndexTimeout = 2 * time.Second

// logStats returns a server's Raft log position.
func logStats(ctx context.Context, route *router.Router, t rpc.Target) (raftstore.LogStats, error) {
	var stats raftstore.LogStats
	err := route.CallServer(ctx, t, raftstore.LogStatsMethod.Name, new(struct{}), &stats)
	return stats, err
}

func (s *Server) raftConfig() raftstore.Config {
	r, timing := &s.Settings.Raft, &s.Settings.Internal.Consul
	scale := time.Duration(r.Performance.Multiplier)
	c := raftstore.Config{
		ID: s.NodeID, Backend: r.LogStore.Backend, Advertise: net.TCPAddrFromAddrPort(s.Settings.Network.Endpoints.RPCAdvertise), Dial: s.DialRaft, AddressOf: s.serverAddress,
		Bootstrap:        s.Settings.Server.Bootstrap || s.Settings.Server.BootstrapExpect == 1,
		HeartbeatTimeout: scale * timing.HeartbeatTimeout, ElectionTimeout: scale * timing.ElectionTimeout, LeaseTimeout: scale * timing.LeaseTimeout,
		SnapshotThreshold: uint64(r.SnapshotThreshold), SnapshotInterval: r.SnapshotInterval, TrailingLogs: uint64(r.TrailingLogs),
		SegmentSize: r.LogStore.WAL.SegmentSizeMB << 20, NoFreelistSync: r.LogStore.BoltDB.NoFreelistSync,
		DisableLogCache: r.LogStore.DisableLogCache, PreVoteDisabled: r.PreVoteDisabled, Explicit: raftstore.ExplicitRetention(r.Explicit),
		Log: s.Log.With("module", "agent.server"), RaftLog: logging.Hclog(s.Log, "agent.server.raft"), Metrics: s.Metrics,
		Schema: s.schema(), AtRest: s.Keyring, Fail: s.Fail, DiskFault: s.DiskFault, Problems: s.Problems,
	}
	if dir := s.Settings.DataDir(); dir != "" {
		c.Dir = filepath.Join(dir, "raft")
	}
	return c
}

// serverAddress returns a server's RPC address according to gossip.
func (s *Server) serverAddress(id string) (string, bool) {
	t, ok := s.Router.Servers.Find(id)
	return t.Address, ok
}

// schema returns the state machine's schema, which passes each applied command to the lock delays and the log of endings.
func (s *Server) schema() *raftstore.Schema {
	machine := schema.New(&s.lockDelays)
	recordDelays := machine.Applied
	machine.Applied = func(tx *state.Tx) {
		recordDelays(tx)
		s.endings.record(tx)
	}
	return machine
}
