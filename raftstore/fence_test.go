package raftstore

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/raftstore/storage"
)

func setMultiplier(conf *Config, multiplier time.Duration) {
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaseTimeout = multiplier*time.Second, multiplier*time.Second, multiplier*time.Second/2
}

// requireNoStaleRead writes through the next leader and then reads at the old one.
func (c *cluster) requireNoStaleRead(old *testServer) {
	c.t.Helper()
	c.await("another leader", func() bool { id := c.leader(); return id != "" && id != old.ID })
	c.put("key", "new")
	if got, err := old.read(state.Default, "key"); err == nil && got != "new" {
		c.t.Errorf("old leader read %q after the new leader acknowledged a write", got)
	}
}

func TestNoStaleReadWhenLiveLeaderRefusesConnections(t *testing.T) {
	// A firewall also stalls the leader's own connections. A proxy carries only inbound ones.
	for name, stalls := range map[string]bool{"firewall": true, "proxy": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var refusing atomic.Bool
				c := newCluster(t, func(conf *Config) {
					setMultiplier(conf, 5)
					dial := conf.Dial
					conf.Dial = func(ctx context.Context, id, address string) (net.Conn, error) {
						if id == "a" && refusing.Load() {
							return nil, syscall.ECONNREFUSED
						}
						return dial(ctx, id, address)
					}
				}, "a", "b", "c")
				old := c.awaitLeader()
				time.Sleep(2 * time.Second)
				c.put("key", "old")
				if !old.lease.holds(old.raft.CurrentTerm()) {
					t.Fatal("leader has no lease")
				}
				refusing.Store(true)
				c.isolate("a", stalls)
				c.server("b").failover.suspect()
				c.requireNoStaleRead(old)
			})
		})
	}
}

func TestNoStaleReadWithMixedMultipliers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, func(conf *Config) {
			if conf.ID == "a" {
				setMultiplier(conf, 10)
			}
		}, "a", "b", "c")
		old := c.awaitLeader()
		time.Sleep(3 * time.Second)
		c.put("key", "old")
		c.isolate("a", true)
		c.requireNoStaleRead(old)
	})
}

func TestIdleLeaderReadsWithoutRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, func(conf *Config) { setMultiplier(conf, 10) }, "a", "b", "c")
		leader := c.awaitLeader()
		time.Sleep(3 * time.Second)
		for range 500 {
			start := time.Now()
			if _, err := leader.read(state.Default, "key"); err != nil || time.Since(start) > 0 {
				t.Fatalf("read took %s: %v", time.Since(start), err)
			}
			time.Sleep(7 * time.Millisecond)
		}
	})
}

func TestLeadershipTransferSkipsFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		c.put("key", "old")
		start := time.Now()
		if err := c.awaitLeader().StepDown(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.put("key", "new")
		if took := time.Since(start); took >= fenceTime {
			t.Errorf("transfer took %s", took)
		}
	})
}

func TestAwaitCatchUpOutlastsFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		c.put("key", "value")
		c.kill("a")
		var next *testServer
		c.await("an election", func() bool {
			_, id := c.server("b").raft.LeaderWithID()
			next = c.server(string(id))
			return id != "" && id != "a"
		})
		if next.IsLeader() {
			t.Fatal("new leader did not wait for its fence")
		}
		if err := next.AwaitCatchUp(t.Context()); err != nil || value(next.Node, "key") != "value" {
			t.Errorf("key is %q: %v", value(next.Node, "key"), err)
		}
	})
}

func TestLegacyVoterGrantsNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := storage.NewMembership(1, configurationOf("a", "b", "c"))
		for _, extended := range []bool{false, true} {
			l := newLease("a", readLease)
			l.record(appendResult{id: "b", term: 3, sent: time.Now(), accepted: true, heartbeat: true, extended: extended}, members)
			if l.holds(3) != extended {
				t.Errorf("extension %t: lease holds: %t", extended, l.holds(3))
			}
			if !l.await(t.Context(), 3, time.Now(), func() bool { return true }) {
				t.Errorf("extension %t: voter does not confirm leadership", extended)
			}
		}
	})
}

// Raft's own transport sends what a legacy server sends.
func TestVoteForLegacyCandidateWaitsForLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		old, candidate := c.awaitLeader(), c.server("b")
		time.Sleep(time.Second)
		c.put("key", "old")
		c.isolate("a", true)
		index, term := old.lastEntry()
		var response raft.RequestVoteResponse
		err := candidate.trans.NetworkTransport.RequestVote("c", "", &raft.RequestVoteRequest{
			RPCHeader: candidate.trans.header(), Term: term + 1, LastLogIndex: index, LastLogTerm: term, LeadershipTransfer: true}, &response)
		if err != nil || !response.Granted || old.lease.holds(term) {
			t.Errorf("granted: %t, old lease holds: %t, error: %v", response.Granted, old.lease.holds(term), err)
		}
	})
}

func TestFailoverWaitsForLegacyLease(t *testing.T) {
	for _, follower := range []raft.ServerID{"b", "c"} { // the candidate, then its voter
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, nil, "a", "b", "c")
			old := c.awaitLeader()
			time.Sleep(time.Second)
			start := time.Now()
			heartbeat := &raft.AppendEntriesRequest{RPCHeader: old.trans.header(), Term: old.raft.CurrentTerm()}
			if err := old.trans.NetworkTransport.AppendEntries(follower, "", heartbeat, &raft.AppendEntriesResponse{}); err != nil {
				t.Fatal(err)
			}
			c.kill("a")
			c.put("key", "new")
			if took := time.Since(start); took < old.LeaseTimeout || took >= old.HeartbeatTimeout {
				t.Errorf("lease granted by %s: failover took %s", follower, took)
			}
		})
	}
}
