package raftstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
)

// A catchUpTest is a cluster whose follower needs about 20 s to receive a snapshot.
type catchUpTest struct {
	*cluster
	lead      *testServer
	follower  string
	slow      atomic.Value // the follower's ID
	transfers atomic.Int64
	loadTime  atomic.Int64 // delays the response to a snapshot
	syncTime  atomic.Int64 // delays the follower's log writes
}

// installConn counts InstallSnapshot RPCs and delays their responses.
type installConn struct {
	net.Conn
	test     *catchUpTest
	snapshot bool
	deadline time.Time
}

func (c *installConn) SetDeadline(t time.Time) error {
	c.deadline = t
	return c.Conn.SetDeadline(t)
}

func (c *installConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("SnapshotVersion")) {
		c.snapshot = true
		c.test.transfers.Add(1)
	}
	return c.Conn.Write(p)
}

func (c *installConn) Read(p []byte) (int, error) {
	if c.snapshot {
		time.Sleep(time.Duration(c.test.loadTime.Load()))
		if !c.deadline.IsZero() && time.Now().After(c.deadline) {
			return 0, context.DeadlineExceeded
		}
	}
	return c.Conn.Read(p)
}

// newCatchUpTest returns with the follower stopped.
func newCatchUpTest(t *testing.T, backend string) *catchUpTest {
	c := &catchUpTest{}
	c.cluster = newCluster(t, onDisk(t.TempDir(), func(conf *Config) {
		dial := conf.Dial
		conf.Backend, conf.AtRest = backend, newKeyring(t, false)
		conf.DiskFault = func(step string) error {
			if step == "store" && c.slow.Load() == conf.ID {
				time.Sleep(time.Duration(c.syncTime.Load()))
			}
			return nil
		}
		conf.Dial = func(ctx context.Context, id, address string) (net.Conn, error) {
			conn, err := dial(ctx, id, address)
			if err != nil || c.slow.Load() != id {
				return conn, err
			}
			return &installConn{Conn: &throttledConn{Conn: conn, rate: 16 << 10}, test: c}, nil
		}
	}), "a", "b", "c")
	c.lead = c.awaitLeader()
	c.follower = c.other(c.lead.ID).ID
	c.kill(c.follower)
	c.slow.Store(c.follower)
	c.put("large", strings.Repeat("x", 320<<10))
	c.writeAndSnapshot()
	return c
}

func (c *catchUpTest) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *catchUpTest) writeAndSnapshot() {
	for i := range 3 {
		c.put(fmt.Sprint(i), strings.Repeat("y", 8<<10))
	}
	c.must(c.lead.Snapshot())
	time.Sleep(5 * time.Second)
}

func (c *catchUpTest) logLength() uint64 {
	first, err := c.lead.store.Logs.FirstIndex()
	c.must(err)
	return c.lead.raft.LastIndex() + 1 - first
}

func (c *catchUpTest) startTransfer() {
	c.start(c.follower)
	c.await("a snapshot transfer", func() bool { return c.transfers.Load() > 0 })
	c.writeAndSnapshot()
	if c.logLength() <= 1 {
		c.t.Fatal("the log was compacted during the transfer")
	}
}

// requireCatchUp keeps compacting until the follower is current.
func (c *catchUpTest) requireCatchUp(transfers int64) {
	c.t.Helper()
	for i := 0; c.server(c.follower).raft.AppliedIndex() < c.lead.raft.LastIndex(); i++ {
		if i == 40 {
			c.t.Fatalf("the follower is behind after %d snapshots", c.transfers.Load())
		}
		c.writeAndSnapshot()
	}
	if got := c.transfers.Load(); got != transfers {
		c.t.Errorf("%d snapshot transfers, want %d", got, transfers)
	}
	c.await("compaction", func() bool { return c.logLength() == 1 })
	c.requireConverged()
}

func TestLogIsRetainedDuringSnapshotInstall(t *testing.T) {
	for name, run := range map[string]func(*catchUpTest){
		"slow link": func(c *catchUpTest) { c.requireCatchUp(1) },
		"slow load": func(c *catchUpTest) {
			c.loadTime.Store(int64(40 * time.Second))
			c.requireCatchUp(1)
		},
		"slow disk": func(c *catchUpTest) {
			c.syncTime.Store(int64(12 * time.Second))
			for range 16 {
				c.writeAndSnapshot()
			}
			c.syncTime.Store(0)
			c.requireCatchUp(1)
		},
		"follower dies": func(c *catchUpTest) {
			c.kill(c.follower)
			c.await("compaction", func() bool { return c.logLength() == 1 })
			c.start(c.follower)
			c.requireCatchUp(2)
		},
		"partition": func(c *catchUpTest) {
			c.isolate(c.follower, true)
			c.await("compaction", func() bool { return c.logLength() == 1 })
			c.isolate(c.follower, false)
			c.requireCatchUp(2)
		},
		"restore": func(c *catchUpTest) {
			var archive bytes.Buffer
			c.must(c.lead.service.Save(c.t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}))
			_, err := c.lead.service.Restore(c.t.Context(), acl.AllowAll(), &archive)
			c.must(err)
			c.await("the restored snapshot is sent", func() bool { return c.transfers.Load() == 2 })
			c.requireCatchUp(2)
		},
		"re-encryption": func(c *catchUpTest) {
			loadKeys(c.t, c.lead.AtRest, false, newKeyLine())
			c.must(c.lead.Reencrypt(c.t.Context()))
			usage, err := c.lead.KeyUsage()
			c.must(err)
			if usage.Entries[""] > 0 {
				c.t.Errorf("plaintext entries were retained: %v", usage.Entries)
			}
			c.requireCatchUp(2)
		},
		"reload": func(c *catchUpTest) {
			c.must(c.lead.SetRetention(Retention{Trailing: 3}))
			c.kill(c.follower)
			time.Sleep(10 * time.Second)
			if got := c.logLength(); got != 3 {
				c.t.Errorf("the log has %d entries, want 3", got)
			}
		},
	} {
		for _, backend := range backends {
			t.Run(name+"/"+backend, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newCatchUpTest(t, backend)
					c.startTransfer()
					run(c)
				})
			})
		}
	}
}

func TestRetainedLogIsReleasedWhenDiskFills(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatchUpTest(t, "wal")
		var budget atomic.Int64
		budget.Store(1 << 20)
		c.lead.retainer.budget = func(int64) int64 { return budget.Load() }
		c.startTransfer()
		budget.Store(1 << 10)
		time.Sleep(2 * retentionInterval)
		if got := c.logLength(); got != 1 {
			t.Errorf("the log has %d entries, want 1", got)
		}
		budget.Store(1 << 20)
		c.requireCatchUp(2)
	})
}

func TestCatchUpEndsForStuckOrMovedFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := catchUp{index: 9, address: "a:1", heard: time.Now(), advanced: time.Now(), timeout: catchUpMaxPause}
		if err := c.failure(10, "b:1"); !errors.Is(err, errFollowerMoved) {
			t.Errorf("new address: %v", err)
		}
		time.Sleep(catchUpMaxPause + 1)
		c.heard = time.Now()
		if err := c.failure(10, "a:1"); !errors.Is(err, errFollowerStuck) {
			t.Errorf("only heartbeats: %v", err)
		}
	})
}
