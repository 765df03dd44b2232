package raftstore

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/kv"
)

// A server with a stalled disk rejects writes, serves reads, and recovers with the disk.
func TestDiskHangs(t *testing.T) {
	var hang atomic.Bool
	release := make(chan struct{})
	n := open(t, func(c *Config) {
		c.diskTimeout = 50 * time.Millisecond
		c.DiskFault = func(step string) error {
			if step == "store" && hang.Load() {
				<-release
			}
			return nil
		}
	})
	defer n.Stop()
	put(t, n, "a", "1")
	hang.Store(true)
	first := make(chan error, 1)
	go func() {
		_, err := n.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("2")})
		first <- err
	}()
	eventually(t, func() bool { return n.disk.writable() != nil })
	start := time.Now()
	if _, err := n.Apply(t.Context(), &kv.Put{Key: "b"}); err == nil || time.Since(start) > time.Second {
		t.Errorf("write on a stalled disk: %v", err)
	}
	if _, err := n.ReadBarrier(t.Context(), state.ReadOptions{}); err != nil {
		t.Errorf("read on a sole voter: %v", err)
	}
	if _, err := n.disk.dial(t.Context(), "other", "127.0.0.1:1"); err == nil {
		t.Error("dial succeeded on a stalled disk")
	}
	hang.Store(false)
	close(release)
	if err := <-first; err != nil {
		t.Errorf("stalled write: %v", err)
	}
	eventually(t, func() bool { return n.disk.writable() == nil })
	put(t, n, "b", "1")
}

// eventually waits in real time for a condition.
func eventually(t *testing.T, done func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); !done(); {
		if time.Now().After(end) {
			t.Fatal("timed out waiting for the condition")
		}
		time.Sleep(time.Millisecond)
	}
}

// A leader with a stalled disk is replaced, and no acknowledged write is lost.
func TestLeaderWithAHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Value
		hangs.Store("")
		release := make(chan struct{})
		c := newCluster(t, func(conf *Config) {
			id := conf.ID
			conf.DiskFault = func(step string) error {
				if step == "store" && hangs.Load() == id {
					<-release
				}
				return nil
			}
		}, "a", "b", "c")
		old := c.awaitLeader()
		c.put("key", "1")
		hangs.Store(old.ID)
		start := time.Now()
		inFlight := make(chan error, 1)
		go func() {
			_, err := old.Apply(t.Context(), &kv.Put{Key: "key", Value: []byte("2")})
			inFlight <- err
		}()
		c.await("another leader", func() bool { l := c.leader(); return l != "" && l != old.ID })
		c.put("key", "3")
		if took := time.Since(start); took > 8*time.Second {
			t.Errorf("replacing the stalled leader took %s", took)
		}
		if got, err := old.read(state.Default, "key"); err == nil {
			t.Errorf("the stalled leader read %s", got)
		}
		hangs.Store("")
		close(release)
		if err := <-inFlight; err == nil {
			t.Error("a write was acknowledged without a quorum")
		}
		c.requireConverged()
		if got := value(old.Node, "key"); got != "3" {
			t.Errorf("key is %s", got)
		}
	})
}

// A leader with a failing disk returns the error and gives up the leadership.
func TestLeaderWithAFailingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := errors.New("no space left on device")
		var fails atomic.Value
		fails.Store("")
		c := newCluster(t, func(conf *Config) {
			id := conf.ID
			conf.DiskFault = func(step string) error {
				if step == "store" && fails.Load() == id {
					return full
				}
				return nil
			}
		}, "a", "b", "c")
		old := c.awaitLeader()
		c.put("key", "1")
		fails.Store(old.ID)
		_, err := old.Apply(t.Context(), &kv.Put{Key: "key", Value: []byte("2")})
		if !errors.Is(err, full) {
			t.Errorf("got %v", err)
		}
		start := time.Now()
		c.put("key", "3")
		if took := time.Since(start); took > time.Second {
			t.Errorf("no leader for %s", took)
		}
		for range 30 {
			time.Sleep(time.Second)
			if c.leader() == old.ID {
				t.Fatal("the server with the failing disk is the leader")
			}
		}
		fails.Store("")
		c.requireConverged()
		l := c.awaitLeader() // all disks fail, and recover
		for _, id := range []string{"a", "b", "c"} {
			fails.Store(id)
			_, _ = l.Apply(t.Context(), &kv.Put{Key: "key", Value: []byte("4")})
		}
		fails.Store("")
		c.requireConverged()
	})
}

func TestSoleVoterWithFailingDisk(t *testing.T) {
	var fails atomic.Bool
	full := errors.New("no space left on device")
	n := open(t, func(c *Config) {
		c.Lead = nil
		c.DiskFault = func(step string) error {
			if step == "store" && fails.Load() {
				return full
			}
			return nil
		}
	})
	defer n.Stop()
	eventually(t, n.IsLeader)
	put(t, n, "a", "1")
	fails.Store(true)
	if _, err := n.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("2")}); !errors.Is(err, full) {
		t.Errorf("got %v", err)
	}
	fails.Store(false)
	eventually(t, func() bool { _, err := n.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("3")}); return err == nil })
}

// A leader that fails to persist a peer's removal uses the configuration in its log, and can change it later.
func TestConfigurationWriteFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fails atomic.Value // a server ID
		fails.Store("")
		c := newCluster(t, onDisk(t.TempDir(), func(c *Config) {
			id := c.ID
			c.DiskFault = func(step string) error {
				if step == "store" && fails.Load() == id {
					return syscall.ENOSPC
				}
				return nil
			}
		}), "a", "b", "c")
		c.autoRestart = true
		leader := c.awaitLeader().ID
		kept := c.other(leader).ID
		fails.Store(leader)
		if err := c.server(leader).Remove(t.Context(), kept); err == nil {
			t.Fatal("the removal succeeded on a failing disk")
		}
		fails.Store("")
		time.Sleep(20 * time.Second)
		if now := c.awaitLeader(); now.ID != leader {
			if err := now.Transfer(t.Context(), Peer{ID: leader}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		if now := c.awaitLeader().ID; now != leader {
			t.Fatal(now, "leads")
		}
		c.put("key", "1")
		c.await(kept+" is a member", func() bool { return value(c.server(kept).Node, "key") == "1" })
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := c.server(leader).AddNonVoter(ctx, "d", "d:8300"); err != nil {
			t.Errorf("another change: %v", err)
		}
	})
}

// Servers that all fail to write do not pass the leadership around.
func TestFullDisksCauseFewElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		c := newCluster(t, func(conf *Config) {
			conf.DiskFault = func(step string) error {
				if step == "store" && full.Load() {
					return syscall.ENOSPC
				}
				return nil
			}
		}, "a", "b", "c")
		c.put("key", "1")
		time.Sleep(time.Second)
		leader := c.awaitLeader()
		before := leader.raft.CurrentTerm()
		full.Store(true)
		if _, err := leader.Apply(t.Context(), &kv.Put{Key: "key"}); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("write: %v", err)
		}
		const rounds = 5
		time.Sleep(rounds * defaultDiskTimeout)
		if elections := leader.raft.CurrentTerm() - before; elections > 3*(rounds+1) {
			t.Errorf("%d elections in %s", elections, rounds*defaultDiskTimeout)
		}
		full.Store(false)
		c.requireConverged()
	})
}

// The leadership reaches the one server that can write, without waiting for an election timeout.
func TestLeadershipSkipsFullDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		c := newCluster(t, func(conf *Config) {
			id := conf.ID
			conf.DiskFault = func(step string) error {
				if step == "store" && full.Load() && id != "e" {
					return syscall.ENOSPC
				}
				return nil
			}
		}, "a", "b", "c", "d", "e")
		c.put("key", "1")
		time.Sleep(time.Second)
		full.Store(true)
		if _, err := c.awaitLeader().Apply(t.Context(), &kv.Put{Key: "key"}); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("write: %v", err)
		}
		time.Sleep(500 * time.Millisecond)
		if state := c.server("e").raft.State(); state != raft.Leader {
			t.Errorf("the server with a working disk is a %s", state)
		}
		full.Store(false)
		c.requireConverged()
	})
}
