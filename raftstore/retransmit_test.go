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

// onDisk configures an on-disk log with small segments and one trailing entry.
func onDisk(dir string, change func(*Config)) func(*Config) {
	return func(c *Config) {
		c.Dir, c.SegmentSize, c.TrailingLogs = filepath.Join(dir, c.ID), 64<<10, 1
		if change != nil {
			change(c)
		}
	}
}

// A follower's response to the first entry after a snapshot is lost. The acknowledged write survives the leader's kill and restart.
func TestWriteAfterSnapshotSurvivesLostResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, onDisk(t.TempDir(), nil), "a", "b", "c")
		old := c.awaitLeader().ID
		behind := c.other(old).ID
		third := c.other(old, behind).ID
		c.kill(behind)
		for i := range 50 {
			c.put("filler", strings.Repeat("x", 10_000)) // fills several segments
			c.put("key", fmt.Sprint(i))
		}
		if err := c.server(old).Snapshot(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // lets in-flight RPCs fail
		c.start(behind)
		c.await("the snapshot is installed", func() bool { return value(c.server(behind).Node, "key") == "49" })
		time.Sleep(5 * time.Second)
		end := c.server(behind).raft.LastIndex()
		go func() {
			for c.server(behind).raft.LastIndex() == end {
				time.Sleep(10 * time.Microsecond)
			}
			c.net.partition(old, behind, true)
		}()
		c.put("acknowledged", "yes")
		time.Sleep(15 * time.Second)
		c.net.partition(old, behind, false)
		awaitValue := func(ids ...string) {
			t.Helper()
			for _, id := range ids {
				c.await(id+" has the acknowledged write", func() bool { return value(c.server(id).Node, "acknowledged") == "yes" })
			}
		}
		awaitValue(behind)
		c.kill(old)
		time.Sleep(4 * time.Second)
		awaitValue(behind, third)
		c.start(old)
		awaitValue(old, behind, third)
	})
}

// Both followers' disks fill up after a restore. A write completes once they have space again.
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
		l := c.awaitLeader()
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
