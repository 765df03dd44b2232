package raftstore

import (
	"context"

	"github.com/hashicorp/raft"
)

// WatchLeader calls changed after each change of the leader and each start or end of a stall, and blocks until ctx is done.
// It is not called when this server becomes ready (see Config.Lead), although that also changes the result of Leader.
func (n *Node) WatchLeader(ctx context.Context, changed func()) {
	observations := make(chan raft.Observation, 1) // one pending signal is enough: the callback reads the current state
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	n.raft.RegisterObserver(observer)
	defer n.raft.DeregisterObserver(observer)
	for seen := uint64(0); ; {
		missed, stallChanged := n.stall.changes.Poll(seen + 1)
		if missed {
			seen = n.stall.changes.Index()
			changed()
			continue
		}
		select {
		case <-stallChanged:
		case <-observations:
			changed()
		case <-ctx.Done():
			return
		}
	}
}
