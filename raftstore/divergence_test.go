package raftstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/acl"
	"lictor/kv"
	"lictor/raftstore/storage"
)

// A leader restores a snapshot and is partitioned before replicating it. When it returns, it adopts the other servers' log and
// keeps it across restarts, whether that log is shorter or longer than its own.
func TestUnreplicatedRestore(t *testing.T) {
	for name, tc := range map[string]struct {
		backend string
		index   uint64 // claimed by the snapshot
		restart bool
		writes  int
	}{
		"shorter":              {storage.BackendWAL, 0, false, 10},
		"longer":               {storage.BackendWAL, 0, false, 300},
		"shorter, restarted":   {storage.BackendWAL, 0, true, 10},
		"longer, restarted":    {storage.BackendWAL, 0, true, 300},
		"much higher index":    {storage.BackendWAL, 100_000, true, 10},
		"higher index, longer": {storage.BackendWAL, 250, true, 300},
		"shorter, in BoltDB":   {storage.BackendBolt, 0, false, 10},
		"longer, in BoltDB":    {storage.BackendBolt, 0, true, 300},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, onDisk(t.TempDir(), func(conf *Config) { conf.Backend = tc.backend }), "a", "b", "c")
				c.autoRestart = true
				old := c.awaitLeader()
				for i := range 100 {
					c.put("key", fmt.Sprint("before ", i))
				}
				time.Sleep(time.Second)
				for id, s := range c.all() {
					if id != old.ID {
						if err := s.Snapshot(); err != nil {
							t.Fatal(err)
						}
					}
				}
				c.put("common", "yes")
				c.isolate(old.ID, true)
				for range 3 { // never replicated
					go func() { _, _ = old.Apply(context.Background(), &kv.Put{Key: "stale"}) }()
				}
				time.Sleep(100 * time.Millisecond)
				archive := buildArchive(t, raft.SnapshotMeta{Index: tc.index, Term: 1}, encodeState(t, &kv.Entry{Key: "key", Value: []byte("foreign")}))
				if _, err := old.service.Restore(t.Context(), acl.AllowAll(), archive); err == nil {
					t.Fatal("the restore succeeded without a quorum")
				}
				if tc.restart {
					c.kill(old.ID)
				}
				time.Sleep(10 * time.Second)
				if tc.restart {
					c.start(old.ID)
				}
				for i := range tc.writes {
					c.put("key", fmt.Sprint("after ", i))
				}
				c.isolate(old.ID, false)
				time.Sleep(15 * time.Second)
				for range 2 {
					c.kill(old.ID)
					c.start(old.ID)
					time.Sleep(5 * time.Second)
					c.put("last", fmt.Sprint(time.Now()))
				}
				c.requireConverged()
			})
		})
	}
}

// A restore reaches one of four followers, which later resyncs and then follows a third leader.
func TestRestoreReplicatedToMinority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, onDisk(t.TempDir(), nil), "a", "b", "c", "d", "e")
		c.autoRestart = true
		old := c.awaitLeader().ID
		for i := range 50 {
			c.put("key", fmt.Sprint("before ", i))
		}
		time.Sleep(time.Second)
		for _, s := range c.all() {
			if err := s.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 20 {
			c.put("key", fmt.Sprint("after the snapshot ", i))
		}
		time.Sleep(time.Second)
		follower := c.other(old).ID
		for id := range c.all() {
			if id != old && id != follower {
				c.net.partition(old, id, true)
				c.net.partition(follower, id, true)
			}
		}
		go func() {
			for value(c.server(follower).Node, "key") != "foreign" {
				time.Sleep(10 * time.Microsecond)
			}
			c.net.partition(old, follower, true) // before the next entries are sent
		}()
		archive := buildArchive(t, raft.SnapshotMeta{Term: 1}, encodeState(t, &kv.Entry{Key: "key", Value: []byte("foreign")}))
		if _, err := c.server(old).service.Restore(t.Context(), acl.AllowAll(), archive); err == nil {
			t.Fatal("the restore succeeded without a quorum")
		}
		time.Sleep(10 * time.Second)
		c.kill(old)
		c.put("key", "after")
		c.isolate(follower, false)
		time.Sleep(20 * time.Second)
		if err := c.awaitLeader().StepDown(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.put("key", "last")
		time.Sleep(10 * time.Second)
		if got := value(c.server(follower).Node, "key"); got != "last" {
			t.Errorf("%s has %q", follower, got)
		}
	})
}

// A follower keeps an acknowledged configuration change when it receives a snapshot that ends before it.
func TestSnapshotKeepsLaterConfiguration(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		l := newFakeLeader(t, backend, nil)
		more := twoServers.Clone()
		more.Servers = append(more.Servers, raft.Server{ID: "third", Address: "third"})
		sent := termEntries(1, 2, 8)
		sent[6].Type, sent[6].Data = raft.LogConfiguration, raft.EncodeConfiguration(more) // entry 8
		l.mustAccept(1, 1, 1, sent)                                                        // the response is lost, and the leader compacts up to 5
		l.mustInstall(1, 5)
		l.committed = 9
		l.mustAccept(1, 5, 1, sent[4:])
		if now := l.raft.GetConfiguration().Configuration(); len(now.Servers) != 3 {
			t.Errorf("%+v", now)
		}
	})
}

// unopenableSnapshots fails to open snapshots while fail is set, like a process without free file descriptors.
type unopenableSnapshots struct {
	raft.SnapshotStore
	fail *atomic.Bool
}

func (s unopenableSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if s.fail.Load() {
		return nil, nil, syscall.EMFILE
	}
	return s.SnapshotStore.Open(id)
}

// A snapshot that failed to restore or arrived incomplete does not count as installed.
func TestSnapshotThatWasNotRestored(t *testing.T) {
	follower := func(t *testing.T, s *storage.Store, fails *atomic.Bool) *fakeLeader {
		s.Snapshots = unopenableSnapshots{s.Snapshots, fails}
		l := &fakeLeader{t: t, store: s}
		stop := l.run(true, nil)
		t.Cleanup(func() {
			if err := stop(); err != nil {
				t.Error(err)
			}
		})
		l.mustAccept(1, 1, 1, termEntries(1, 2, 2))
		return l
	}
	reinstall := func(l *fakeLeader) {
		l.t.Helper()
		l.mustInstall(1, 10)
		l.committed = 11
		l.mustAccept(1, 10, 1, termEntries(1, 11, 1))
		if l.raft.AppliedIndex() != 11 {
			l.t.Errorf("applied up to %d", l.raft.AppliedIndex())
		}
	}
	t.Run("not opened", func(t *testing.T) {
		s, err := openStore(t.TempDir(), storage.BackendWAL, nil)
		if err != nil {
			t.Fatal(err)
		}
		fails := new(atomic.Bool)
		l := follower(t, s, fails)
		fails.Store(true)
		if ok, _ := l.install(1, 10, 1); ok {
			t.Fatal("the request was accepted")
		}
		fails.Store(false)
		reinstall(l)
	})
	t.Run("truncated", func(t *testing.T) {
		s, err := storage.Open(&storage.Config{})
		if err != nil {
			t.Fatal(err)
		}
		l := follower(t, s, new(atomic.Bool))
		var response raft.InstallSnapshotResponse
		_ = l.trans.InstallSnapshot("follower", "follower", &raft.InstallSnapshotRequest{
			RPCHeader: leaderHeader, SnapshotVersion: 1, Term: 1, LastLogIndex: 10, LastLogTerm: 1, Size: 100,
			Configuration: raft.EncodeConfiguration(twoServers), ConfigurationIndex: 1,
		}, &response, bytes.NewReader([]byte{0x90}))
		if response.Success {
			t.Fatal("the request was accepted")
		}
		reinstall(l)
	})
}

// Installing a snapshot deletes a partitioned leader's uncommitted entries. It would otherwise replicate them when it leads again.
func TestStaleEntriesBelowASnapshot(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		synctest.Test(t, func(t *testing.T) {
			cl := newCluster(t, onDisk(t.TempDir(), func(c *Config) { c.Backend, c.TrailingLogs = backend, 10_240 }), "a", "b", "c", "d", "e")
			cl.autoRestart = true
			isolated := cl.awaitLeader()
			for i := range 10 {
				cl.put("key", fmt.Sprint("before ", i))
			}
			down := cl.other(isolated.ID).ID
			time.Sleep(time.Second)
			cl.kill(down)
			cl.isolate(isolated.ID, true)
			for range 40 {
				go func() { _, _ = isolated.Apply(context.Background(), &kv.Put{Key: "stale"}) }()
				time.Sleep(time.Millisecond)
			}
			time.Sleep(10 * time.Second)
			leader := cl.awaitLeader()
			archive := buildArchive(t, raft.SnapshotMeta{Term: 1}, encodeState(t, &kv.Entry{Key: "restored", Value: []byte("yes")}))
			if _, err := leader.service.Restore(t.Context(), acl.AllowAll(), archive); err != nil {
				t.Fatal(err)
			}
			cl.put("key", "after the restore")
			time.Sleep(time.Minute)
			cl.isolate(isolated.ID, false)
			time.Sleep(90 * time.Second)
			cl.put("key", "after it is back")
			time.Sleep(5 * time.Second)
			if err := leader.Transfer(t.Context(), Peer{ID: isolated.ID}); err != nil {
				t.Fatal(err)
			}
			cl.start(down)
			cl.requireConverged()
		})
	})
}

// A crash between installing a snapshot and deleting the old log leaves no diverged entries.
func TestCrashBeforeTheOldLogIsDeleted(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		l := newFakeLeader(t, backend, nil)
		l.mustAccept(1, 1, 1, termEntries(1, 2, 11))
		sink, err := l.store.Snapshots.Create(1, 8, 2, twoServers, 1, l.trans)
		if err != nil {
			t.Fatal(err)
		}
		_, err = sink.Write([]byte{0x90})
		if err := errors.Join(err, sink.Close()); err != nil {
			t.Fatal(err)
		}
		l.restart(backend)
		if missing := l.missingEntries(1, 12); len(missing) != 12 {
			t.Errorf("only %v of 12 diverged entries were deleted", missing)
		}
	})
}
