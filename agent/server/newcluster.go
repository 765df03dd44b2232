package server

import (
	"context"
	"time"

	"lictor/internal/state"
	"lictor/raftstore"
)

// newClusterWait limits how long an RPC waits for the first leader to initialize the cluster.
const newClusterWait = 2 * time.Second

// awaitNewCluster holds a client's RPC until the leader has given the cluster an ID and finalized the previous upgrade. By then the
// leader has initialized ACLs and started its health history, which thus misses no registration. state.ErrNoLeader makes the caller retry.
// A read that arrives before the election, or at a follower, is not held, unless its token is unknown: see HasClusterID.
func (p *replica) awaitNewCluster(ctx context.Context, r *request) error {
	if p.hasClusterID.Load() {
		return nil
	}
	if r.traits.AnyServer || r.traits.ServersOnly || !p.IsLeader() {
		return nil
	}
	if !awaitState(ctx, p.Node, isInitialized) {
		return state.ErrNoLeader
	}
	p.hasClusterID.Store(true)
	return nil
}

// HasClusterID waits briefly for the first leader to give the cluster an ID, and reports whether it has one. The leader has stored
// the initial tokens by then.
func HasClusterID(ctx context.Context, node *raftstore.Node) bool {
	return awaitState(ctx, node, func(tx *state.Tx) bool { return raftstore.ClusterID(tx) != "" })
}

// awaitState reports whether the local state meets a condition within newClusterWait.
func awaitState(ctx context.Context, node *raftstore.Node, condition func(*state.Tx) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, newClusterWait)
	defer cancel()
	for tx := node.DB().Read(); !condition(tx); tx = node.DB().Read() {
		if tx.Watch().Wait(ctx) != nil {
			return false
		}
	}
	return true
}

func isInitialized(tx *state.Tx) bool {
	return raftstore.ClusterID(tx) != "" && raftstore.FinalizedFor(tx, raftstore.BaseRelease)
}
