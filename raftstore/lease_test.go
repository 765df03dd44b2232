package raftstore

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
)

// awaitLeadership waits until a server considers itself the leader.
func (c *cluster) awaitLeadership(s *testServer) {
	c.t.Helper()
	c.await(s.ID+" leads", s.IsLeader)
}

// A leader that has sent TimeoutNow no longer uses its lease, because it may have been replaced without knowing.
func TestNoLeaseAfterTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		old := c.awaitLeader()
		c.put("key", "old")
		target := c.other(old.ID)
		third := c.other(old.ID, target.ID)
		time.Sleep(time.Second)
		term := old.raft.CurrentTerm()
		old.lease.void(term)
		if err := old.trans.sendTimeoutNow(raft.ServerID(target.ID), term); err != nil {
			t.Fatal(err)
		}
		c.isolate(old.ID, true)
		c.awaitLeadership(target)
		c.put("key", "new")
		if !old.IsLeader() {
			t.Fatal("the old leader stepped down too early for this test")
		}
		if got, err := old.read(state.Default, "key"); err == nil {
			t.Errorf("the old leader reads %s", got)
		}
		if got, err := third.read(state.Default, "key"); err != nil || got != "new" {
			t.Errorf("the third server reads %s: %v", got, err)
		}
		c.isolate(old.ID, false)
		c.requireConverged()
	})
}

// A restarted voter delays its vote while the old leader's lease may depend on it.
func TestRestartedVoterAbstains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		old := c.awaitLeader()
		c.put("key", "old")
		voter := c.other(old.ID)
		candidate := c.other(old.ID, voter.ID)
		c.await("the candidate catches up", func() bool { return value(candidate.Node, "key") == "old" })
		c.isolate(old.ID, true)
		id := voter.ID
		c.kill(id)
		start := time.Now()
		c.start(id)
		index, term := candidate.lastEntry()
		var response raft.RequestVoteResponse
		err := candidate.trans.RequestVote(raft.ServerID(id), "", &raft.RequestVoteRequest{
			RPCHeader: candidate.trans.header(), Term: old.raft.CurrentTerm() + 1, LastLogIndex: index, LastLogTerm: term}, &response)
		if took := time.Since(start); err != nil || !response.Granted || took < old.LeaseTimeout {
			t.Errorf("granted: %t, after %s, error: %v", response.Granted, took, err)
		}
		c.isolate(old.ID, false)
		c.requireConverged()
	})
}

// The read index is the commit index, because a follower may apply an entry before the leader does.
func TestReadIndexIsCommitIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		l := c.awaitLeader()
		c.put("key", "value")
		committed := l.applied.Index()
		l.applied.Set(committed - 1)
		if point, err := l.reads.readIndex(t.Context(), ReadIndex{}); err != nil || point.Index != committed {
			t.Errorf("%+v, %v: %d is committed", point, err, committed)
		}
		time.AfterFunc(time.Second, func() { l.applied.Set(committed) })
		start := time.Now()
		if _, err := l.read(state.Default, "key"); err != nil || time.Since(start) < time.Second {
			t.Errorf("the read did not wait for the commit index: %v", err)
		}
	})
}

// A delayed TimeoutNow from an earlier term does not depose the next leader.
func TestOutdatedTimeoutNowIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		first := c.awaitLeader()
		c.put("key", "value")
		old := first.raft.CurrentTerm()
		if err := first.Transfer(t.Context(), Peer{ID: c.other(first.ID).ID}); err != nil {
			t.Fatal(err)
		}
		c.await("another leader", func() bool { l := c.leader(); return l != "" && l != first.ID })
		second := c.server(c.leader())
		third := c.other(first.ID, second.ID)
		term := second.raft.CurrentTerm()
		c.net.partition(second.ID, third.ID, true) // so that the second leader would not notice an election
		if err := first.trans.sendTimeoutNow(raft.ServerID(third.ID), old); err == nil || !strings.Contains(err.Error(), errPastTerm.Error()) {
			t.Errorf("outdated TimeoutNow: got %v", err)
		}
		for range 1000 {
			if third.IsLeader() && second.IsLeader() && second.lease.holds(term) {
				t.Fatal("two leaders with a lease")
			}
			time.Sleep(time.Millisecond)
		}
		c.net.partition(second.ID, third.ID, false)
		args := &raft.TimeoutNowRequest{RPCHeader: first.trans.header()}
		if err := first.trans.TimeoutNow(raft.ServerID(third.ID), "", args, &raft.TimeoutNowResponse{}); err == nil {
			t.Error("a TimeoutNow without a term was accepted")
		}
		c.requireConverged()
	})
}

// Stepping down is fast, and leaves no write lost or with an unknown outcome.
func TestStepDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		for range 5 {
			old := c.awaitLeader()
			c.put("key", "value")
			c.isolate(c.other(old.ID).ID, true) // an unreachable voter is not chosen
			start := time.Now()
			if err := old.StepDown(t.Context()); err != nil {
				t.Fatal(err)
			}
			c.put("key", "later")
			if took := time.Since(start); took > 300*time.Millisecond || c.leader() == old.ID {
				t.Errorf("%s leads, after %s", c.leader(), took)
			}
			if err := old.StepDown(t.Context()); err != nil {
				t.Errorf("stepping down on a follower: %v", err)
			}
			for id := range c.all() {
				c.isolate(id, false)
			}
			time.Sleep(5 * time.Second)
		}
		c.requireConverged()
	})
	n := open(t, nil)
	defer n.Stop()
	if err := n.StepDown(t.Context()); err != nil {
		t.Errorf("stepping down on a sole voter: %v", err)
	}
}
