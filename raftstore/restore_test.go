package raftstore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/snapshot"
	"lictor/internal/state"
	"lictor/kv"
)

// A restore reaches every server, fires its watches, and is visible to its reads.
func TestRestoreReachesAllServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := newCluster(t, nil, "a", "b", "c")
		l := c.awaitLeader()
		c.put("key", "saved")
		var archive bytes.Buffer
		if err := l.service.Save(t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}); err != nil {
			t.Fatal(err)
		}
		for i := range 3 {
			c.put("key", fmt.Sprint("later", i))
			for _, s := range c.all() {
				c.await("the write is replicated", func() bool { return value(s.Node, "key") == fmt.Sprint("later", i) })
			}
			watched := map[string]*state.Tx{}
			for id, s := range c.all() {
				watched[id] = s.DB().Read()
				kv.Entries.Get(watched[id], "key")
			}
			l := c.awaitLeader()
			l.Dir = dir // where the archive is staged
			if _, err := l.service.Restore(t.Context(), acl.AllowAll(), bytes.NewReader(archive.Bytes())); err != nil {
				t.Fatal(err)
			}
			for id, s := range c.all() {
				for _, consistency := range []state.Consistency{state.Default, state.Consistent} {
					if got, err := s.read(consistency, "key"); got != "saved" || err != nil {
						t.Errorf("%s reads %s: %v", id, got, err)
					}
				}
				if !watched[id].Watch().Fired() {
					t.Errorf("the watch on %s did not fire", id)
				}
			}
			if err := l.AddNonVoter(t.Context(), fmt.Sprint("new", i), fmt.Sprint("new", i, ":8300")); err != nil { // requires the correct configuration index
				t.Error(err)
			}
			if err := l.Remove(t.Context(), fmt.Sprint("new", i)); err != nil {
				t.Error(err)
			}
			id := l.ID
			c.kill(id)
			c.put("other", fmt.Sprint(i))
			c.start(id)
			time.Sleep(5 * time.Second)
			c.requireConverged()
		}
	})
}

// The leader serves a restored state before any follower has it. A follower that then served its older state would overwrite the
// result of a client agent's stream, which does not send it again.
func TestReadDoesNotGoBackDuringRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		l := c.awaitLeader()
		l.Dir = t.TempDir()
		c.put("key", "saved")
		var archive bytes.Buffer
		if err := l.service.Save(t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}); err != nil {
			t.Fatal(err)
		}
		c.put("key", "later")
		time.Sleep(time.Second)
		var reads sync.WaitGroup
		for id, s := range c.all() {
			restored := l.DB().Read().Watch()
			reads.Go(func() {
				_ = restored.Wait(t.Context())
				if got, err := s.read(state.Default, "key"); got != "saved" || err != nil {
					t.Errorf("%s reads %q after the leader's restore: %v", id, got, err)
				}
			})
		}
		if _, err := l.service.Restore(t.Context(), acl.AllowAll(), &archive); err != nil {
			t.Fatal(err)
		}
		reads.Wait()
	})
}

// A server that catches up from a snapshot serves consistent reads as soon as it has installed it.
func TestReadAfterSnapshotInstall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, func(conf *Config) { conf.TrailingLogs = 1 }, "a", "b", "c")
		l := c.awaitLeader()
		behind := c.other(l.ID).ID
		c.kill(behind)
		for i := range 50 {
			c.put("key", fmt.Sprint(i))
		}
		if err := l.Snapshot(); err != nil {
			t.Fatal(err)
		}
		c.start(behind)
		c.await("the follower serves the read", func() bool {
			got, err := c.server(behind).read(state.Consistent, "key")
			return got == "49" && err == nil
		})
		if err := l.StepDown(t.Context()); err != nil {
			t.Fatal(err)
		}
		n := c.awaitLeader()
		if err := n.AddNonVoter(t.Context(), "d", "d:8300"); err != nil {
			t.Error(err)
		}
		if err := n.Remove(t.Context(), "d"); err != nil {
			t.Error(err)
		}
		c.requireConverged()
	})
}

// The first cluster ID is permanent.
func TestClusterIDIsAssignedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, nil, "a", "b", "c")
		l := c.awaitLeader()
		if got := ClusterID(l.DB().Read()); got != "" {
			t.Errorf("a new cluster is %q", got)
		}
		for i := range 2 {
			if id, err := l.service.EnsureCluster(t.Context(), func() string { return fmt.Sprint("id", i) }); id != "id0" || err != nil {
				t.Errorf("%q, %v", id, err)
			}
		}
		if id, err := l.Apply(t.Context(), &NameCluster{ID: "other"}); id != "id0" || err != nil {
			t.Errorf("second NameCluster: %v, %v", id, err)
		}
		if _, err := c.other(l.ID).service.EnsureCluster(t.Context(), func() string { return "no" }); err == nil && ClusterID(c.other(l.ID).DB().Read()) == "no" {
			t.Error("a follower assigned the cluster ID")
		}
		c.requireConverged()
		for id, s := range c.all() {
			if got := ClusterID(s.DB().Read()); got != "id0" {
				t.Errorf("%s: %q", id, got)
			}
		}
	})
}

// A pausingReader calls pause before its first read.
type pausingReader struct {
	io.Reader
	once  sync.Once
	pause func()
}

func (p *pausingReader) Read(b []byte) (int, error) {
	p.once.Do(p.pause)
	return p.Reader.Read(b)
}

// A snapshot that starts before a restore and finishes after it is discarded, and followers continue from the restored one.
func TestSnapshotSupersededByRestore(t *testing.T) {
	t.Run("on disk", func(t *testing.T) { testSupersededSnapshot(t, onDisk(t.TempDir(), nil), 2) }) // the saved and the restored snapshot
	t.Run("in memory", func(t *testing.T) { testSupersededSnapshot(t, func(c *Config) { c.TrailingLogs = 1 }, 1) })
}

func testSupersededSnapshot(t *testing.T, change func(*Config), wantSnapshots int) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, change, "a", "b", "c")
		l := c.awaitLeader()
		c.put("key", "saved")
		var archive bytes.Buffer
		if err := l.service.Save(t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}); err != nil {
			t.Fatal(err)
		}
		c.put("key", "later")
		a, err := snapshot.Stage(&archive, l.Dir)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Close()
		if err := l.service.stamp(a, stagedContent{}); err != nil {
			t.Fatal(err)
		}
		snapshotErr := make(chan error, 1)
		slowly := &pausingReader{Reader: a.State, pause: func() {
			go func() { snapshotErr <- l.Snapshot() }()
			time.Sleep(time.Second) // Raft has captured the state and waits for its main loop
		}}
		if err := l.raft.Restore(raftMeta(a.Meta), slowly, 0); err != nil {
			t.Fatal(err)
		}
		if err := <-snapshotErr; err == nil {
			t.Error("the superseded snapshot succeeded")
		}
		if snapshots, err := l.store.Snapshots.List(); err != nil || len(snapshots) != wantSnapshots {
			t.Errorf("the superseded snapshot was retained: %d, %v", len(snapshots), err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := l.Apply(ctx, &kv.Put{Key: "next", Value: []byte("written")}); err != nil {
			t.Errorf("a write after the restore: %v", err)
		}
		for id, s := range c.all() {
			c.await(id+" has the restored state", func() bool { return value(s.Node, "key") == "saved" && value(s.Node, "next") == "written" })
		}
		if err := l.Snapshot(); err != nil {
			t.Error(err)
		}
	})
}

// readerFunc runs a function when a stream reaches it.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) { f(); return 0, io.EOF }

func TestOvertakenFirstRestoreIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := newCluster(t, nil, "a")
		l := c.awaitLeader()
		c.put("key", "saved")
		var archive bytes.Buffer
		if err := l.service.Save(t.Context(), acl.AllowAll(), state.ReadOptions{}, &archive, func(uint64, state.ReadMeta) {}); err != nil {
			t.Fatal(err)
		}
		awaiting := true
		l.Dir, l.service.AwaitingRestore = dir, func() bool { return awaiting }
		overtake := readerFunc(func() {
			awaiting = false
			c.put("key", "acknowledged")
		})
		_, err := l.service.Restore(t.Context(), acl.AllowAll(), io.MultiReader(overtake, &archive))
		if got := value(l.Node, "key"); rpc.CodeOf(err) != rpc.Conflict || got != "acknowledged" {
			t.Errorf("got %v, and the key is %q", err, got)
		}
	})
}
