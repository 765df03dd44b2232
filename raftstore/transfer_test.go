package raftstore

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
)

// A server can lose the leadership just before its transfer starts. It must not act for the new leader, whose read lease
// it cannot void.
func TestDeposedLeaderDoesNotTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		c.requireConverged()
		leader := c.awaitLeader()
		term := leader.raft.CurrentTerm()
		deposed := c.other(leader.ID)
		target := c.other(leader.ID, deposed.ID)
		if err := deposed.transfer.run(t.Context(), []raft.ServerID{raft.ServerID(target.ID)}); !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("transfer by a follower: %v", err)
		}
		deposed.transfer.resign(term)
		for id, s := range c.all() {
			if s.trans.fence.waived(term + 1) {
				t.Errorf("%s would skip the fence while the leader's lease runs", id)
			}
		}
	})
}
