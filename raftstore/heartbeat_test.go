package raftstore

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/kv"
)

// A write that passed the leadership check must not get the term of a heartbeat that arrives before Raft takes the write.
func TestDeposedLeaderDoesNotWriteInSuccessorTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refusing atomic.Bool
		c := newCluster(t, func(conf *Config) {
			setMultiplier(conf, 5)
			from, dial := conf.ID, conf.Dial
			conf.Dial = func(ctx context.Context, id, address string) (net.Conn, error) {
				if id == "a" && from != "relay" && refusing.Load() {
					return nil, syscall.ECONNREFUSED
				}
				return dial(ctx, id, address)
			}
		}, "a", "b", "c")
		old, relay := c.awaitLeader(), c.add("relay")
		time.Sleep(2 * time.Second)
		c.put("key", "old")
		time.Sleep(time.Second)

		release, put := make(chan struct{}), old.batcher.enqueue
		old.batcher.enqueue = func(entry []byte, wait time.Duration) raft.ApplyFuture {
			<-release
			return put(entry, wait)
		}
		written := make(chan error, 1)
		go func() {
			_, err := old.Apply(t.Context(), &kv.Put{Key: "key", Value: []byte("ghost")})
			written <- err
		}()
		refusing.Store(true)
		c.net.partition("a", "b", true)
		c.net.partition("a", "c", true)
		c.server("b").failover.suspect()
		c.await("a successor", func() bool { id := c.leader(); return id != "" && id != "a" })
		if old.raft.State() != raft.Leader {
			t.Fatal("the old leader stepped down before the heartbeat")
		}

		// Only the successor's heartbeat reaches the old leader.
		successor := c.awaitLeader()
		heartbeat := &raft.AppendEntriesRequest{RPCHeader: successor.trans.header(), Term: successor.raft.CurrentTerm()}
		err := relay.trans.NetworkTransport.AppendEntries("a", joinAddress("a", old.address), heartbeat, new(raft.AppendEntriesResponse))
		if err != nil {
			t.Fatal(err)
		}
		close(release)
		if err := <-written; !errors.Is(err, state.ErrNoLeader) {
			t.Errorf("write at the deposed leader: %v", err)
		}

		refusing.Store(false)
		c.isolate("a", false)
		c.kill("relay")
		c.put("other", "1")
		c.await("the old leader catches up", func() bool { return value(old.Node, "other") == "1" })
		if got := value(old.Node, "key"); got != "old" {
			t.Errorf("the old leader has %q, which was never committed", got)
		}
	})
}

// Heartbeats are acknowledged while Raft's main loop waits for the disk.
func TestSlowDisksCauseNoElection(t *testing.T) {
	const fsync = 3 * time.Second
	for name, slowLeader := range map[string]bool{"followers": false, "all servers": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var slow atomic.Bool
				c := newCluster(t, func(conf *Config) {
					affected := slowLeader || conf.ID != "a"
					conf.DiskFault = func(step string) error {
						if step == "store" && affected && slow.Load() {
							time.Sleep(fsync)
						}
						return nil
					}
				}, "a", "b", "c")
				c.put("key", "1")
				leader := c.awaitLeader()
				term := leader.raft.CurrentTerm()
				time.Sleep(time.Second)
				slow.Store(true)
				for range 20 {
					written := make(chan error, 1)
					go func() {
						_, err := leader.Apply(t.Context(), &kv.Put{Key: "key"})
						written <- err
					}()
					for len(written) == 0 {
						time.Sleep(100 * time.Millisecond)
						if since := c.server("b").LogStats().LastContact; since > 300*time.Millisecond {
							t.Fatalf("follower reports no leader contact for %s", since)
						}
					}
					if err := <-written; err != nil {
						t.Fatal(err)
					}
				}
				slow.Store(false)
				for id, s := range c.all() {
					if got := s.raft.CurrentTerm(); got != term {
						t.Errorf("%s is in term %d, want %d", id, got, term)
					}
				}
				c.requireConverged()
			})
		})
	}
}
