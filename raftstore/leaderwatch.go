package raftstore

import (
	"context"

	"github.com/hashicorp/raft"
)

// WatchLeader calls changed after each leader change, and blocks until ctx is done. It is not called when this server becomes ready
// (see Config.Lead), although that also changes the result of Leader.
func (n *Node) WatchLeader(ctx context.Context, changed func()) {
	observations := make(chan raft.Observation, 1) // one pending signal is enough: the callback reads the current state
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	n.raft.RegisterObserver(observer)
	defer n.raft.DeregisterObserver(observer)
	for {
		select {
		case <-observations:
			changed()
		case <-ctx.Done():
			return
		}
	}
}
