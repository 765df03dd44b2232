package raftstore

import (
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/kv"
)

// A smallDiskTest is an encrypted cluster whose disks report a given free space. The log's limit is about 1 MiB.
type smallDiskTest struct {
	*cluster
	free     atomic.Int64
	explicit ExplicitRetention // at the next start
}

func newSmallDiskTest(t *testing.T, backend string, explicit ExplicitRetention, ids ...string) *smallDiskTest {
	c, ring := &smallDiskTest{explicit: explicit}, newKeyring(t, false, newKeyLine())
	c.free.Store(7 << 20)
	c.cluster = newCluster(t, onDisk(t.TempDir(), func(conf *Config) {
		conf.Backend, conf.AtRest, conf.Explicit = backend, ring, c.explicit
		conf.SegmentSize, conf.TrailingLogs, conf.SnapshotInterval = 4<<20, 10_240, time.Hour
		conf.Problems = problem.NewTracker(slog.New(slog.DiscardHandler), problem.Kinds())
		t.Cleanup(conf.Problems.Stop)
		conf.freeSpace = func() (int64, bool) { return c.free.Load(), true }
	}), ids...)
	return c
}

// overwrite writes 3 MiB to one key, and returns the last value.
func (c *smallDiskTest) overwrite() (last string) {
	for i := range 24 {
		last = fmt.Sprint(i, strings.Repeat("x", 128<<10))
		c.put("key", last)
		synctest.Wait()
	}
	time.Sleep(2 * logCheckInterval)
	return last
}

func (c *smallDiskTest) requireCompacted(want bool) {
	c.t.Helper()
	for id, s := range c.all() {
		if size := s.store.Sizes.Between(0, s.raft.LastIndex()); (want && size > 1<<20) || (!want && size < 3<<20) {
			c.t.Fatalf("the log of %s has %d bytes; want it compacted: %v", id, size, want)
		}
	}
}

func TestLogIsCompactedBySize(t *testing.T) {
	for _, backend := range backends {
		t.Run(backend, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newSmallDiskTest(t, backend, ExplicitRetention{}, "a")
				want := c.overwrite()
				c.requireCompacted(true)
				c.kill("a")
				c.start("a")
				if value(c.awaitLeader().Node, "key") != want {
					t.Error("the last write is lost after a restart")
				}
			})
		})
	}
}

func TestExplicitRetentionOverridesSizeLimit(t *testing.T) {
	for _, explicit := range []ExplicitRetention{{Threshold: true}, {Interval: true}, {Trailing: true}} {
		synctest.Test(t, func(t *testing.T) {
			c := newSmallDiskTest(t, "wal", explicit, "a")
			if explicit.Interval {
				c.overwrite() // causes the interval's only snapshot
			}
			c.overwrite()
			c.requireCompacted(false)
			if err := c.server("a").SetRetention(Retention{}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * logCheckInterval)
			c.requireCompacted(true)
		})
	}
}

func TestFullServersRecoverOnceASnapshotFits(t *testing.T) {
	for _, backend := range backends {
		t.Run(backend, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newSmallDiskTest(t, backend, ExplicitRetention{Threshold: true}, "a", "b", "c")
				want := c.overwrite()
				for id := range c.all() {
					c.kill(id)
				}
				c.explicit = ExplicitRetention{}
				c.free.Store(100 << 10)
				for id := range c.all() {
					c.start(id)
				}
				if _, err := c.awaitLeader().Apply(t.Context(), &kv.Put{Key: "key"}); err == nil {
					t.Error("a write took the reserved space")
				}
				time.Sleep(2 * logRetryInterval)
				c.requireCompacted(false)
				problems := c.awaitLeader().Problems
				if got := problems.LastError(problem.RaftCompactionFailed); !strings.Contains(got, "space") {
					t.Errorf("the problem of the full disk is %q", got)
				}
				c.free.Store(2 << 20)
				time.Sleep(2 * logRetryInterval)
				if got := problems.LastError(problem.RaftCompactionFailed); got != "" {
					t.Errorf("the problem lasts: %s", got)
				}
				c.requireCompacted(true)
				c.requireConverged()
				if value(c.awaitLeader().Node, "key") != want {
					t.Error("the last acknowledged write is lost")
				}
			})
		})
	}
}

func TestWriteWaitsForCompactionAfterStartOnFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSmallDiskTest(t, "wal", ExplicitRetention{Threshold: true}, "a")
		c.overwrite()
		term := c.server("a").raft.CurrentTerm()
		c.kill("a")
		c.explicit = ExplicitRetention{}
		c.free.Store(2 << 20)
		c.start("a")
		put(t, c.awaitLeader().Node, "key", "new")
		c.requireCompacted(true)
		if got := c.server("a").raft.CurrentTerm() - term; got != 1 {
			t.Errorf("%d elections, want 1", got)
		}
	})
}

func TestSizeLimitSparesFollowerThatCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatchUpTest(t, "wal")
		c.startTransfer()
		_, err := c.lead.limiter.release(c.lead.raft.LastIndex())
		c.must(err)
		c.requireCatchUp(1)
	})
}
