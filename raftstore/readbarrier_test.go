package raftstore

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
	"lictor/raftstore/storage"
)

func TestSmokeFollowersServeLinearizableReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		c.awaitLeader()
		for i := range 20 {
			want := fmt.Sprint(i)
			c.put("key", want)
			for id, s := range c.all() {
				for _, consistency := range []state.Consistency{state.Default, state.Consistent} {
					if got, err := s.read(consistency, "key"); got != want || err != nil {
						t.Errorf("%s reads %s (%d), not %s: %v", id, got, consistency, want, err)
					}
				}
			}
		}
	})
}

// A partitioned follower rejects default and consistent reads, and reports the age of stale ones.
func TestPartitionedFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		leader := c.awaitLeader().ID
		c.put("key", "old")
		f := c.other(leader)
		c.await("the follower catches up", func() bool { return f.Status().Replayed && value(f.Node, "key") == "old" })
		stale := func(opts state.ReadOptions) (state.ReadMeta, error) {
			opts.Consistency = state.Stale
			return f.ReadBarrier(t.Context(), opts)
		}
		if meta, err := stale(state.ReadOptions{MaxStale: time.Second}); err != nil || meta.Refreshed || !meta.KnownLeader || meta.LastContact > 250*time.Millisecond {
			t.Errorf("%+v, %v", meta, err)
		}
		time.Sleep(2 * time.Nanosecond) // in fake time, the last contact may have been this very instant
		if meta, err := stale(state.ReadOptions{MaxStale: 1}); err != nil || !meta.Refreshed {
			t.Errorf("a read beyond MaxStale did not query the leader: %+v, %v", meta, err)
		}
		c.isolate(f.ID, true)
		c.put("key", "new")
		for _, consistency := range []state.Consistency{state.Default, state.Consistent} {
			if got, err := f.read(consistency, "key"); !errors.Is(err, state.ErrNoLeader) {
				t.Errorf("reads %s (%d): %v", got, consistency, err)
			}
		}
		time.Sleep(5 * time.Second)
		if meta, err := stale(state.ReadOptions{}); err != nil || meta.KnownLeader || meta.LastContact < 5*time.Second {
			t.Errorf("%+v, %v", meta, err)
		}
		if _, err := stale(state.ReadOptions{MaxStale: time.Second}); !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("read beyond MaxStale: got %v, want ErrNoLeader", err)
		}
		c.isolate(f.ID, false)
		c.await("the follower serves reads again", func() bool { got, err := f.read(state.Consistent, "key"); return err == nil && got == "new" })
		if c.leader() != leader {
			t.Error("the follower's return caused a leader change")
		}
	})
}

// In a cluster of three, a voter's read index request completes the leader's quorum. A request from a non-voter, from another term
// or in a cluster of five does not.
func TestReadIndexSenderCompletesQuorum(t *testing.T) {
	for _, servers := range [][]string{{"a", "b", "c"}, {"a", "b", "c", "d", "e"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, nil, servers...)
			l := c.awaitLeader()
			voter, term := c.other(l.ID).ID, l.raft.CurrentTerm()
			address := string(c.other(l.ID).trans.LocalAddr())
			c.isolate(l.ID, true)
			defer c.isolate(l.ID, false)
			for _, tc := range []struct {
				r  ReadIndex
				ok bool
			}{
				{ReadIndex{Consistent: true, Sender: voter, Address: address, Term: term}, len(servers) == 3},
				{ReadIndex{Consistent: true, Sender: voter, Address: address, Term: term - 1}, false},
				{ReadIndex{Consistent: true, Sender: voter, Address: address, Term: term + 1}, false},
				{ReadIndex{Consistent: true, Sender: l.ID, Term: term}, false},
				{ReadIndex{Consistent: true, Sender: "unknown", Term: term}, false},
				{ReadIndex{Consistent: true, Sender: voter, Term: term}, false},
				{ReadIndex{Consistent: true}, false},
			} {
				if _, err := l.reads.readIndex(t.Context(), tc.r); (err == nil) != tc.ok {
					t.Errorf("%d servers, %+v: %v", len(servers), tc.r, err)
				}
			}
		})
	}
}

// A partitioned leader stops serving reads when its lease expires.
func TestSmokePartitionedLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		old := c.awaitLeader()
		c.put("key", "old")
		c.isolate(old.ID, true)
		start := time.Now()
		refused := time.Duration(0)
		for refused == 0 {
			if _, err := old.read(state.Default, "key"); err != nil {
				refused = time.Since(start)
			}
			time.Sleep(time.Millisecond)
		}
		if refused > old.LeaseTimeout+old.HeartbeatTimeout {
			t.Errorf("the partitioned leader served reads for %s", refused)
		}
		c.put("key", "new")
		for _, consistency := range []state.Consistency{state.Default, state.Consistent} {
			if got, err := old.read(consistency, "key"); !errors.Is(err, state.ErrNoLeader) {
				t.Errorf("reads %s (%d): %v", got, consistency, err)
			}
		}
		if _, err := old.Apply(t.Context(), &kv.Put{Key: "key"}); !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("writes: %v", err)
		}
		c.isolate(old.ID, false)
		c.requireConverged()
	})
}

// A write in flight when its leader is partitioned has an unknown outcome, and is never reported as not applied.
func TestInFlightWriteHasUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		old := c.awaitLeader()
		c.put("key", "old")
		c.isolate(old.ID, true)
		if _, err := old.Apply(t.Context(), &kv.Put{Key: "key", Value: []byte("lost")}); !errors.Is(err, state.ErrOutcomeUnknown) {
			t.Errorf("got %v", err)
		}
		c.put("key", "new")
		c.isolate(old.ID, false)
		c.requireConverged()
		if got := value(old.Node, "key"); got != "new" {
			t.Errorf("key is %s", got)
		}
	})
}

// A delayed heartbeat response neither renews the lease nor confirms the leadership.
func TestLateResponsesDoNotRenewLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLease("a", 500*time.Millisecond)
		members := storage.NewMembership(1, configurationOf("a", "b", "c"))
		sent := time.Now()
		time.Sleep(time.Second)
		l.record(appendResult{id: "b", term: 3, sent: sent, accepted: true}, members)
		if l.holds(3) {
			t.Error("a late response renewed the lease")
		}
		now := time.Now()
		l.record(appendResult{id: "b", term: 3, sent: now, accepted: true}, members)
		if !l.holds(3) || l.holds(4) {
			t.Error("the lease does not hold")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		isLeader := func() bool { return true }
		if !l.await(ctx, 3, now, isLeader) || l.await(ctx, 3, now.Add(1), isLeader) {
			t.Error("the confirmation does not depend on the send time")
		}
		l.record(appendResult{id: "c", term: 3, sent: time.Now(), accepted: true}, members)
		l.void(3)
		if l.holds(3) {
			t.Error("the lease holds after it was voided")
		}
		l.record(appendResult{id: "c", term: 4, sent: time.Now(), accepted: true}, members)
		if !l.holds(4) {
			t.Error("the lease of the next term does not hold")
		}
		l.record(appendResult{id: "c", term: 4, sent: time.Now(), failed: true}, members)
		if l.holds(4) {
			t.Error("the lease depends on a voter whose RPC failed")
		}
		l.record(appendResult{id: "b", term: 4, newerTerm: true}, members)
		if l.await(t.Context(), 4, time.Now(), isLeader) {
			t.Error("a deposed leader was confirmed")
		}
	})
}

// The read index is always that of an entry that reaches the FSM.
func TestReadIndexSkipsNoopEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		c.awaitLeader()
		c.put("key", "1")
		for range 3 {
			l := c.awaitLeader()
			if err := l.Snapshot(); err != nil {
				t.Fatal(err)
			}
			id := l.ID
			c.kill(id)
			c.awaitLeader() // writes a Raft no-op
			c.start(id)
			time.Sleep(3 * time.Second)
			for id, s := range c.all() {
				if got, err := s.read(state.Consistent, "key"); got != "1" || err != nil {
					t.Errorf("%s reads %s: %v", id, got, err)
				}
			}
		}
	})
}

func TestNoReadIndexRequestWithoutLeader(t *testing.T) {
	n := open(t, func(c *Config) {
		c.Bootstrap, c.Lead = false, nil
		c.FetchReadIndex = func(context.Context, ReadIndex) (ReadPoint, error) {
			t.Error("fetched the read index without a leader")
			return ReadPoint{}, nil
		}
	})
	defer n.Stop()
	if _, err := n.ReadBarrier(t.Context(), state.ReadOptions{}); !errors.Is(err, state.ErrNoLeader) {
		t.Error(err)
	}
	if _, err := (&Service{Node: n}).ReadIndex(t.Context(), acl.AllowAll(), &ReadIndex{}); !errors.Is(err, state.ErrNoLeader) {
		t.Error(err)
	}
}

// A read that stalls through two elections can share a leadership check of the later term. That check does not cover its index.
func TestLeadershipCheckOfAnotherTermIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := newCluster(t, nil, "a", "b", "c").awaitLeader()
		release := make(chan struct{})
		for range 2 { // one check in flight, and the first caller of the next batch
			go leader.reads.leaderChecks.Do(t.Context(), func(context.Context) (uint64, error) {
				<-release
				return leader.raft.CurrentTerm() + 2, nil
			})
			synctest.Wait()
		}
		time.AfterFunc(time.Millisecond, func() { close(release) })
		if point, err := leader.reads.readIndex(t.Context(), ReadIndex{Consistent: true}); !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("got %+v, %v", point, err)
		}
	})
}
