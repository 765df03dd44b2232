package raftstore

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
)

// Ready returns nil if this server is a Raft peer that can write its log and has applied all committed entries. With voter, it
// must also have a vote, so that another voter may be stopped.
func (n *Node) Ready(ctx context.Context, voter bool) error {
	if n.cannotWriteLog() {
		return errors.New("this server cannot write its Raft log")
	}
	if n.stall.stalled() {
		return errors.New("this server has stopped applying the Raft log")
	}
	if _, err := n.ReadBarrier(ctx, state.ReadOptions{}); err != nil {
		return fmt.Errorf("no leader confirms that this server has caught up: %w", err)
	}
	self, ok := n.store.Membership().Find(raft.ServerID(n.ID))
	switch {
	case !ok:
		return errors.New("this server is not a Raft peer")
	case voter && self.Suffrage != raft.Voter:
		return errors.New("this server is not a voter")
	}
	return nil
}

// cannotWriteLog reports whether the last write of the Raft log failed, or hangs.
func (n *Node) cannotWriteLog() bool {
	return n.store.Disk.LastFailure() != nil || n.store.Disk.Stalled.Load()
}
