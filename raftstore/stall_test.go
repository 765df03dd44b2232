package raftstore

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
)

func TestFollowerThatStopsApplyingIsOutOfContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Value
		hangs.Store("")
		release := make(chan struct{})
		c := newCluster(t, func(conf *Config) {
			id, schema := conf.ID, *conf.Schema
			schema.Applied = func(*state.Tx) {
				if hangs.Load() == id {
					<-release
				}
			}
			conf.Schema = &schema
		}, "a", "b", "c")
		c.put("key", "1")
		c.requireConverged()
		follower := c.other(c.awaitLeader().ID)
		hangs.Store(follower.ID)
		c.put("key", "2")
		time.Sleep(8 * time.Second)
		if meta, stats := follower.Status().Meta(), follower.LogStats(); meta.KnownLeader || min(meta.LastContact, stats.LastContact) < 7*time.Second {
			t.Errorf("contact: %+v; reported to autopilot: %s", meta, stats.LastContact)
		}
		close(release)
		c.await("contact", func() bool { return follower.Status().Meta().KnownLeader })
	})
}

// A restore ends the log with an entry that is never applied.
func TestIdleFollowerDoesNotStallAfterRestoreAndRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, func(*Config) {}, "a", "b", "c")
		c.put("key", "1")
		leader := c.awaitLeader().ID
		var archive bytes.Buffer
		if err := c.service(leader).Save(t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.service(leader).Restore(t.Context(), acl.AllowAll(), &archive); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		follower := c.other(leader).ID
		c.kill(follower)
		c.start(follower)
		for range 20 {
			time.Sleep(time.Second)
			if c.server(follower).Status().Phase == Stalled {
				t.Fatal("an idle follower has stalled")
			}
		}
	})
}

func TestStalledLeaderEndsItsLeaderTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		var leading atomic.Int64
		release := make(chan struct{})
		c := newCluster(t, func(conf *Config) {
			conf.DiskFault = func(string) error {
				if hangs.Load() {
					<-release
				}
				return nil
			}
			conf.Lead = func(ctx context.Context, ready func()) {
				leading.Add(1)
				defer leading.Add(-1)
				ready()
				<-ctx.Done()
			}
		}, "a", "b", "c")
		c.put("key", "1")
		old := c.awaitLeader()
		hangs.Store(true)
		go old.Apply(t.Context(), &kv.Put{Key: "key"}) // its outcome is unknown
		time.Sleep(10 * time.Second)
		if _, id := old.Leader(); leading.Load() != 0 || id == old.ID {
			t.Errorf("%d servers run leader tasks, and the stalled one names %q", leading.Load(), id)
		}
		close(release)
		c.put("key", "2")
		c.await("leader tasks on one server", func() bool { return leading.Load() == 1 })
	})
}

func TestServerThatHangsWhileStoringItsTermIsStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Value
		hangs.Store("")
		release := make(chan struct{})
		c := newCluster(t, func(conf *Config) {
			id := conf.ID
			conf.DiskFault = func(step string) error {
				if step == "term" && hangs.Load() == id {
					<-release
				}
				return nil
			}
		}, "a", "b", "c")
		c.put("key", "1")
		c.requireConverged()
		leader := c.awaitLeader()
		hung := c.other(leader.ID)
		hangs.Store(hung.ID)
		if err := leader.Transfer(t.Context(), Peer{ID: c.other(leader.ID, hung.ID).ID}); err != nil {
			t.Error(err)
		}
		time.Sleep(8 * time.Second)
		if s := hung.Status(); s.Phase != Stalled || !s.HearsLeader {
			t.Errorf("status: %+v", s)
		}
		close(release)
		c.requireConverged()
		c.await("the end of the stall", func() bool { return hung.Status().Phase != Stalled })
	})
}

func TestMembershipChangeAtHungLeaderEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		c := newCluster(t, func(conf *Config) {
			conf.DiskFault = func(string) error {
				if hangs.Swap(false) {
					time.Sleep(time.Minute)
				}
				return nil
			}
		}, "a", "b", "c")
		c.requireConverged()
		hangs.Store(true)
		start := time.Now()
		err := c.awaitLeader().AddNonVoter(t.Context(), "d", "d:8300")
		if !errors.Is(err, state.ErrOutcomeUnknown) || time.Since(start) > 8*time.Second {
			t.Errorf("after %s: %v", time.Since(start), err)
		}
	})
}

// After a restart, the first heartbeat may arrive before or after the entries that a read waits for.
func TestServerThatCaughtUpServesStaleReadsWithoutLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, func(*Config) {}, "a", "b", "c")
		c.put("key", "1")
		id := c.other(c.awaitLeader().ID).ID
		for downtime := 10 * time.Millisecond; downtime < 300*time.Millisecond; downtime += 10 * time.Millisecond {
			c.requireConverged()
			c.kill(id)
			time.Sleep(downtime)
			c.start(id)
			follower := c.server(id)
			c.await("a read", func() bool {
				_, err := follower.ReadBarrier(t.Context(), state.ReadOptions{})
				return err == nil
			})
			c.await("a heartbeat", func() bool { return follower.Status().HearsLeader })
			c.isolate(id, true)
			if _, err := follower.ReadBarrier(t.Context(), state.ReadOptions{Consistency: state.Stale}); err != nil {
				t.Errorf("stale read after a downtime of %s: %v", downtime, err)
			}
			c.isolate(id, false)
		}
	})
}
