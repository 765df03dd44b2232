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
// A read that arrives before the election, or at a follower, is not held.
func (p *replica) awaitNewCluster(ctx context.Context, r *request) error {
	if p.hasClusterID.Load() {
		return nil
	}
	if r.traits.AnyServer || r.traits.ServersOnly || !p.IsLeader() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, newClusterWait)
	defer cancel()
	for tx := p.DB().Read(); !isInitialized(tx); tx = p.DB().Read() {
		if tx.Watch().Wait(ctx) != nil {
			return state.ErrNoLeader
		}
	}
	p.hasClusterID.Store(true)
	return nil
}

func isInitialized(tx *state.Tx) bool {
	return raftstore.ClusterID(tx) != "" && raftstore.FinalizedFor(tx, raftstore.BaseRelease)
}
