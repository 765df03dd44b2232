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

// A server whose disk hangs says so to whoever writes, answers readers, and goes on when the disk does.
func TestDiskHangs(t *testing.T) {
	var hang atomic.Bool
	release := make(chan struct{})
	n := open(t, func(c *Config) {
		c.patience = 50 * time.Millisecond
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
	until(t, func() bool { return n.disk.writable() != nil })
	begin := time.Now()
	if _, err := n.Apply(t.Context(), &kv.Put{Key: "b"}); err == nil || time.Since(begin) > time.Second {
		t.Errorf("a write: %v", err)
	}
	if _, err := n.Fresh(t.Context(), state.ReadOptions{}); err != nil {
		t.Errorf("a read of a server that is alone: %v", err)
	}
	if _, err := n.disk.dial(t.Context(), "other", "127.0.0.1:1"); err == nil {
		t.Error("it still speaks to others")
	}
	hang.Store(false)
	close(release)
	if err := <-first; err != nil {
		t.Errorf("the write that hung: %v", err)
	}
	until(t, func() bool { return n.disk.writable() == nil })
	put(t, n, "b", "1")
}

// until waits for a condition.
func until(t *testing.T, done func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); !done(); {
		if time.Now().After(end) {
			t.Fatal("waited in vain")
		}
		time.Sleep(time.Millisecond)
	}
}

// A leader whose disk hangs is followed by one whose disk does not, and nothing that was acknowledged is lost.
func TestLeaderWithAHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Value
		hangs.Store("")
		release := make(chan struct{})
		c := newCluster(t, func(conf *Config) {
			id := conf.ID
			conf.DiskFault = func(string) error {
				if hangs.Load() == id {
					<-release
				}
				return nil
			}
		}, "a", "b", "c")
		old := c.elected()
		c.put("key", "1")
		hangs.Store(old.ID)
		begin := time.Now()
		under := make(chan error, 1)
		go func() {
			_, err := old.Apply(t.Context(), &kv.Put{Key: "key", Value: []byte("2")})
			under <- err
		}()
		c.await("another leader", func() bool { l := c.leader(); return l != "" && l != old.ID })
		c.put("key", "3")
		if took := time.Since(begin); took > 8*time.Second {
			t.Errorf("a leader that hangs stays for %s", took)
		}
		if got, err := old.fresh(state.Default, "key"); err == nil {
			t.Errorf("it reads %s", got)
		}
		hangs.Store("")
		close(release)
		if err := <-under; err == nil {
			t.Error("a write that no quorum has is acknowledged")
		}
		c.equal()
		if got := value(old.Node, "key"); got != "3" {
			t.Errorf("key is %s", got)
		}
	})
}

// A leader whose disk fails acknowledges nothing, says so, and leaves the lead to others.
func TestLeaderWithAFailingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := errors.New("no space left on device")
		var fails atomic.Value
		fails.Store("")
		c := newCluster(t, func(conf *Config) {
			id := conf.ID
			conf.DiskFault = func(string) error {
				if fails.Load() == id {
					return full
				}
				return nil
			}
		}, "a", "b", "c")
		old := c.elected()
		c.put("key", "1")
		fails.Store(old.ID)
		_, err := old.Apply(t.Context(), &kv.Put{Key: "key", Value: []byte("2")})
		if !errors.Is(err, full) {
			t.Errorf("got %v", err)
		}
		begin := time.Now()
		c.put("key", "3")
		if took := time.Since(begin); took > time.Second {
			t.Errorf("no leader for %s", took)
		}
		for range 30 {
			time.Sleep(time.Second)
			if c.leader() == old.ID {
				t.Fatal("a server that cannot write leads")
			}
		}
		fails.Store("")
		c.equal()
		l := c.elected() // all disks fail, and recover
		for _, id := range []string{"a", "b", "c"} {
			fails.Store(id)
			_, _ = l.Apply(t.Context(), &kv.Put{Key: "key", Value: []byte("4")})
		}
		fails.Store("")
		c.equal()
	})
}

func TestFailingDiskOfAServerThatIsAlone(t *testing.T) {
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
	until(t, n.Leads)
	put(t, n, "a", "1")
	fails.Store(true)
	if _, err := n.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("2")}); !errors.Is(err, full) {
		t.Errorf("got %v", err)
	}
	fails.Store(false)
	until(t, func() bool { _, err := n.Apply(t.Context(), &kv.Put{Key: "a", Value: []byte("3")}); return err == nil })
}

// A leader whose disk fails as it removes a member goes by the members that the log has, and can change them.
func TestMembersThatCouldNotBeStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fails atomic.Value // the id of a server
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
		c.revives = true
		leader := c.elected().ID
		kept := c.other(leader).ID
		fails.Store(leader)
		if err := c.at(leader).Remove(t.Context(), kept); err == nil {
			t.Fatal("removed")
		}
		fails.Store("")
		time.Sleep(20 * time.Second)
		if now := c.elected(); now.ID != leader {
			if err := now.Transfer(t.Context(), Peer{ID: leader}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(10 * time.Second)
		if now := c.elected().ID; now != leader {
			t.Fatal(now, "leads")
		}
		c.put("key", "1")
		c.await(kept+" is a member", func() bool { return value(c.at(kept).Node, "key") == "1" })
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if err := c.at(leader).AddNonVoter(ctx, "d", "d:8300"); err != nil {
			t.Errorf("another change: %v", err)
		}
	})
}

// Servers that all fail to write do not pass the leadership around.
func TestFullDisksCauseFewElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		c := newCluster(t, func(conf *Config) {
			conf.DiskFault = func(string) error {
				if full.Load() {
					return syscall.ENOSPC
				}
				return nil
			}
		}, "a", "b", "c")
		c.put("key", "1")
		time.Sleep(time.Second)
		leader := c.elected()
		before := leader.raft.CurrentTerm()
		full.Store(true)
		if _, err := leader.Apply(t.Context(), &kv.Put{Key: "key"}); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("write: %v", err)
		}
		const rounds = 5
		time.Sleep(rounds * diskPatience)
		if elections := leader.raft.CurrentTerm() - before; elections > 3*(rounds+1) {
			t.Errorf("%d elections in %s", elections, rounds*diskPatience)
		}
		full.Store(false)
		c.equal()
	})
}

// The leadership reaches the one server that can write, without waiting for an election timeout.
func TestLeadershipSkipsFullDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		c := newCluster(t, func(conf *Config) {
			id := conf.ID
			conf.DiskFault = func(string) error {
				if full.Load() && id != "e" {
					return syscall.ENOSPC
				}
				return nil
			}
		}, "a", "b", "c", "d", "e")
		c.put("key", "1")
		time.Sleep(time.Second)
		full.Store(true)
		if _, err := c.elected().Apply(t.Context(), &kv.Put{Key: "key"}); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("write: %v", err)
		}
		time.Sleep(500 * time.Millisecond)
		if state := c.at("e").raft.State(); state != raft.Leader {
			t.Errorf("the server with a working disk is a %s", state)
		}
		full.Store(false)
		c.equal()
	})
}
