package raftstore

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/kv"
)

// onDisk makes servers keep a log on disk, in small files of which few stay behind a snapshot.
func onDisk(dir string, change func(*Config)) func(*Config) {
	return func(c *Config) {
		c.Dir, c.SegmentSize, c.TrailingLogs = filepath.Join(dir, c.ID), 64<<10, 1
		if change != nil {
			change(c)
		}
	}
}

// A follower gets a snapshot and the first entry behind it, and its answer is lost. What was acknowledged then stays when the leader is killed, and
// when it comes back.
func TestAcknowledgedRightBehindASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, onDisk(t.TempDir(), nil), "a", "b", "c")
		old := c.elected().ID
		behind := c.other(old).ID
		third := c.other(old, behind).ID
		c.kill(behind)
		for i := range 50 {
			c.put("filler", strings.Repeat("x", 10_000)) // so that the log has several files
			c.put("key", fmt.Sprint(i))
		}
		if err := c.at(old).Snapshot(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // what was on its way has failed
		c.start(behind)
		c.await("the snapshot is installed", func() bool { return value(c.at(behind).Node, "key") == "49" })
		time.Sleep(5 * time.Second)
		end := c.at(behind).raft.LastIndex()
		go func() {
			for c.at(behind).raft.LastIndex() == end {
				time.Sleep(10 * time.Microsecond)
			}
			c.net.cut(old, behind, true)
		}()
		c.put("acknowledged", "yes")
		time.Sleep(15 * time.Second)
		c.net.cut(old, behind, false)
		has := func(ids ...string) {
			t.Helper()
			for _, id := range ids {
				c.await(id+" has what was acknowledged", func() bool { return value(c.at(id).Node, "acknowledged") == "yes" })
			}
		}
		has(behind)
		c.kill(old)
		time.Sleep(4 * time.Second)
		has(behind, third)
		c.start(old)
		has(old, behind, third)
	})
}

// After a snapshot was restored, the disks of both followers are full for a while. Writes are answered when there is room again.
func TestFullDisksAfterARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var leader atomic.Value
		leader.Store("")
		var fails atomic.Bool
		c := newCluster(t, onDisk(t.TempDir(), func(c *Config) {
			id := c.ID
			c.DiskFault = func(step string) error {
				if step == "store" && fails.Load() && id != leader.Load() {
					return syscall.ENOSPC
				}
				return nil
			}
		}), "a", "b", "c")
		l := c.elected()
		leader.Store(l.ID)
		c.put("key", "saved")
		var archive bytes.Buffer
		if err := l.service.Save(t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}); err != nil {
			t.Fatal(err)
		}
		if _, err := l.service.Restore(t.Context(), acl.AllowAll(), bytes.NewReader(archive.Bytes())); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		fails.Store(true)
		time.AfterFunc(2*time.Second, func() { fails.Store(false) })
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := l.Apply(ctx, &kv.Put{Key: "key"}); err != nil {
			t.Errorf("a write while the disks are full for 2 s: %v", err)
		}
	})
}
