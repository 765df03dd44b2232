package raftstore

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/state"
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
