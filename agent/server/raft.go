package server

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"time"

	"lictor/agent/router"
	"lictor/internal/logging"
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

// holdingLog makes reads wait up to rpc_hold_timeout for a leader.
type holdingLog struct {
	*raftstore.Node
	server *Server
}

// errStopHolding ends the router's retries, which state.ErrStalled would not.
var errStopHolding = errors.New("this server has stalled")

// ReadBarrier implements state.Log. It does not wait while this server is stalled.
func (h *holdingLog) ReadBarrier(ctx context.Context, opts state.ReadOptions) (state.ReadMeta, error) {
	if failsFast(ctx) {
		return h.barrierOrFail(ctx, opts)
	}
	if opts.Consistency == state.Stale && !h.Replayed() { // wait for a leader, like a default read
		opts = state.ReadOptions{}
	}
	meta, err := h.Node.ReadBarrier(ctx, opts)
	if err == nil || opts.Consistency == state.Stale && opts.MaxStale == 0 || !router.IsNoLeader(err) {
		return meta, err
	}
	if h.Stalled() { // no election would help
		return meta, state.ErrStalled
	}
	here := func() (rpc.Target, bool) { return rpc.Target{ID: h.server.NodeID}, true }
	err = h.server.Router.Do(ctx, here, true, func(ctx context.Context, _ rpc.Target) (err error) {
		meta, err = h.Node.ReadBarrier(ctx, opts)
		if router.IsNoLeader(err) && h.Stalled() {
			return errStopHolding
		}
		return err
	})
	if errors.Is(err, errStopHolding) {
		return meta, state.ErrStalled
	}
	return meta, h.server.explainNoLeader(ctx, err)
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
		DisableLogCache: r.LogStore.DisableLogCache, PreVoteDisabled: r.PreVoteDisabled,
		Log: s.Log.With("module", "agent.server"), RaftLog: logging.Hclog(s.Log, "agent.server.raft"), Metrics: s.Metrics,
		Schema: schema.New(&s.lockDelays), AtRest: s.Keyring, Fail: s.Fail, DiskFault: s.DiskFault,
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
