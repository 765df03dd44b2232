package raftstore

import (
	"errors"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/kv"
	"lictor/raftstore/storage"
)

func TestUnknownCommandHalts(t *testing.T) {
	failed := make(chan error, 1)
	n := open(t, func(c *Config) { c.Fail = func(err error) { failed <- err } })
	put(t, n, "before", "v")
	future := n.raft.Apply([]byte{0xf0}, 0)
	if err := future.Error(); err != nil || future.Response().(applyResult).err == nil {
		t.Fatalf("result %v, %v", future.Response(), err)
	}
	if err := <-failed; !strings.Contains(err.Error(), "unknown command") {
		t.Errorf("the cause is missing: %v", err)
	}
	if n.applied.Index() >= future.Index() {
		t.Error("the entry counts as applied")
	}
	if _, err := n.Apply(t.Context(), &kv.Put{Key: "after"}); err == nil {
		t.Error("a write was accepted")
	}
	if n.Snapshot() == nil {
		t.Error("a snapshot was taken that lacks the entry")
	}
	if err := n.Stop(); err != nil {
		t.Error(err)
	}
}

type fullStableStore struct{ raft.StableStore }

func (fullStableStore) SetUint64([]byte, uint64) error { return syscall.ENOSPC }

func TestHaltedFollowerAcknowledgesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failed := make(chan error, 1)
		c := newCluster(t, func(c *Config) { c.Fail = func(err error) { failed <- err } }, "a", "b")
		c.requireConverged()
		leader := c.awaitLeader()
		follower := c.other(leader.ID)
		last := follower.raft.LastIndex()
		if err := (haltingStore{fullStableStore{}, follower.Node}).SetUint64([]byte("CurrentTerm"), 9); err != nil {
			t.Errorf("Raft would panic with %v", err)
		}
		if err := <-failed; !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("the cause is missing: %v", err)
		}
		if _, err := leader.Apply(t.Context(), &kv.Put{Key: "k"}); err == nil {
			t.Error("a write was committed")
		}
		time.Sleep(10 * time.Second)
		if c.leader() != "" || follower.raft.LastIndex() != last {
			t.Error("the halted server still participates in Raft")
		}
		c.kill(follower.ID)
		c.start(follower.ID)
		c.requireConverged()
	})
}

func TestLogStatsReportResyncUntilLogReachesDiscardedPosition(t *testing.T) {
	n := open(t, nil)
	put(t, n, "a", "v")
	last := n.LogStats()
	n.store.Discarded = storage.Position{Term: last.LastTerm, Index: last.LastIndex + 1}
	if !n.LogStats().Resyncing {
		t.Error("the resync is not reported")
	}
	put(t, n, "b", "v")
	if n.LogStats().Resyncing {
		t.Error("the resync is still reported after catching up")
	}
}
