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

// A leader restores a snapshot and is cut off before anybody else has it. When it comes back it takes over what the others have written meanwhile, and
// has that after a restart, too: whether their log is shorter or longer than its own, and whether or not it was started anew.
func TestRestoreThatNobodyFollowed(t *testing.T) {
	for name, c := range map[string]struct {
		backend string
		index   uint64 // at which the snapshot claims to be
		restart bool
		writes  int
	}{
		"shorter":               {storage.BackendWAL, 0, false, 10},
		"longer":                {storage.BackendWAL, 0, false, 300},
		"shorter, restarted":    {storage.BackendWAL, 0, true, 10},
		"longer, restarted":     {storage.BackendWAL, 0, true, 300},
		"of the far future":     {storage.BackendWAL, 100_000, true, 10},
		"of the future, longer": {storage.BackendWAL, 250, true, 300},
		"shorter, in BoltDB":    {storage.BackendBolt, 0, false, 10},
		"longer, in BoltDB":     {storage.BackendBolt, 0, true, 300},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := newCluster(t, onDisk(t.TempDir(), func(conf *Config) { conf.Backend = c.backend }), "a", "b", "c")
				all.revives = true
				old := all.elected()
				for i := range 100 {
					all.put("key", fmt.Sprint("before ", i))
				}
				time.Sleep(time.Second)
				for id, s := range all.all() {
					if id != old.ID {
						if err := s.Snapshot(); err != nil {
							t.Fatal(err)
						}
					}
				}
				all.put("common", "yes")
				all.isolate(old.ID, true)
				for range 3 { // which nobody else gets
					go func() { _, _ = old.Apply(context.Background(), &kv.Put{Key: "stale"}) }()
				}
				time.Sleep(100 * time.Millisecond)
				archive := crafted(t, raft.SnapshotMeta{Index: c.index, Term: 1}, stateOf(t, &kv.Entry{Key: "key", Value: []byte("foreign")}))
				if _, err := old.service.Restore(t.Context(), acl.AllowAll(), archive); err == nil {
					t.Fatal("restored without the others")
				}
				if c.restart {
					all.kill(old.ID)
				}
				time.Sleep(10 * time.Second)
				if c.restart {
					all.start(old.ID)
				}
				for i := range c.writes {
					all.put("key", fmt.Sprint("after ", i))
				}
				all.isolate(old.ID, false)
				time.Sleep(15 * time.Second)
				for range 2 {
					all.kill(old.ID)
					all.start(old.ID)
					time.Sleep(5 * time.Second)
					all.put("last", fmt.Sprint(time.Now()))
				}
				all.equal()
			})
		})
	}
}

// What a leader has restored reaches one follower of four, which gives it up later, and then follows yet another leader.
func TestRestoreThatAMinorityFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, onDisk(t.TempDir(), nil), "a", "b", "c", "d", "e")
		c.revives = true
		old := c.elected().ID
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
			c.put("key", fmt.Sprint("behind the snapshot ", i))
		}
		time.Sleep(time.Second)
		with := c.other(old).ID
		for id := range c.all() {
			if id != old && id != with {
				c.net.cut(old, id, true)
				c.net.cut(with, id, true)
			}
		}
		go func() {
			for value(c.at(with).Node, "key") != "foreign" {
				time.Sleep(10 * time.Microsecond)
			}
			c.net.cut(old, with, true) // before it sends what comes behind that
		}()
		archive := crafted(t, raft.SnapshotMeta{Term: 1}, stateOf(t, &kv.Entry{Key: "key", Value: []byte("foreign")}))
		if _, err := c.at(old).service.Restore(t.Context(), acl.AllowAll(), archive); err == nil {
			t.Fatal("restored without the others")
		}
		time.Sleep(10 * time.Second)
		c.kill(old)
		c.put("key", "after")
		c.isolate(with, false)
		time.Sleep(20 * time.Second)
		if err := c.elected().Handover(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.put("key", "last")
		time.Sleep(10 * time.Second)
		if got := value(c.at(with).Node, "key"); got != "last" {
			t.Errorf("%s has %q", with, got)
		}
	})
}

// A follower has acknowledged a change of the members behind a snapshot that it gets: it still goes by that change.
func TestMembersBehindASnapshot(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		l := lead(t, backend, nil)
		more := both.Clone()
		more.Servers = append(more.Servers, raft.Server{ID: "third", Address: "third"})
		sent := of(1, 2, 8)
		sent[6].Type, sent[6].Data = raft.LogConfiguration, raft.EncodeConfiguration(more) // entry 8
		l.must(1, 1, 1, sent)                                                              // the answer is lost, and the leader's log gone up to 5
		l.mustInstall(1, 5)
		l.committed = 9
		l.must(1, 5, 1, sent[4:])
		if now := l.raft.GetConfiguration().Configuration(); len(now.Servers) != 3 {
			t.Errorf("%+v", now)
		}
	})
}

// shut is a store whose snapshots cannot be opened for a while, as by a process that has no more descriptors.
type shut struct {
	raft.SnapshotStore
	now *atomic.Bool
}

func (s shut) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if s.now.Load() {
		return nil, nil, syscall.EMFILE
	}
	return s.SnapshotStore.Open(id)
}

// A snapshot that was received and could not be restored, or was not received whole, is not taken for one that this server has.
func TestSnapshotThatWasNotRestored(t *testing.T) {
	follower := func(t *testing.T, s *storage.Store, fails *atomic.Bool) *leading {
		s.Snapshots = shut{s.Snapshots, fails}
		l := &leading{t: t, store: s}
		stop := l.run(true, nil)
		t.Cleanup(func() {
			if err := stop(); err != nil {
				t.Error(err)
			}
		})
		l.must(1, 1, 1, of(1, 2, 2))
		return l
	}
	again := func(l *leading) {
		l.t.Helper()
		l.mustInstall(1, 10)
		l.committed = 11
		l.must(1, 10, 1, of(1, 11, 1))
		if l.raft.AppliedIndex() != 11 {
			l.t.Errorf("applied up to %d", l.raft.AppliedIndex())
		}
	}
	t.Run("not opened", func(t *testing.T) {
		s, err := start(t.TempDir(), storage.BackendWAL, nil)
		if err != nil {
			t.Fatal(err)
		}
		fails := new(atomic.Bool)
		l := follower(t, s, fails)
		fails.Store(true)
		if ok, _ := l.install(1, 10, 1); ok {
			t.Fatal("taken")
		}
		fails.Store(false)
		again(l)
	})
	t.Run("cut off", func(t *testing.T) {
		s, err := storage.Open(&storage.Config{})
		if err != nil {
			t.Fatal(err)
		}
		l := follower(t, s, new(atomic.Bool))
		var answer raft.InstallSnapshotResponse
		_ = l.wire.InstallSnapshot("follower", "follower", &raft.InstallSnapshotRequest{
			RPCHeader: head, SnapshotVersion: 1, Term: 1, LastLogIndex: 10, LastLogTerm: 1, Size: 100,
			Configuration: raft.EncodeConfiguration(both), ConfigurationIndex: 1,
		}, &answer, bytes.NewReader([]byte{0x90}))
		if answer.Success {
			t.Fatal("taken")
		}
		again(l)
	})
}

// What a cut-off leader has written, and nobody else has, does not stay in its log below a snapshot that it gets, where it would be taken for what the
// others have once this server leads again.
func TestStaleEntriesBelowASnapshot(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		synctest.Test(t, func(t *testing.T) {
			all := newCluster(t, onDisk(t.TempDir(), func(c *Config) { c.Backend, c.TrailingLogs = backend, 10_240 }), "a", "b", "c", "d", "e")
			all.revives = true
			cut := all.elected()
			for i := range 10 {
				all.put("key", fmt.Sprint("before ", i))
			}
			down := all.other(cut.ID).ID
			time.Sleep(time.Second)
			all.kill(down)
			all.isolate(cut.ID, true)
			for range 40 {
				go func() { _, _ = cut.Apply(context.Background(), &kv.Put{Key: "stale"}) }()
				time.Sleep(time.Millisecond)
			}
			time.Sleep(10 * time.Second)
			leader := all.elected()
			archive := crafted(t, raft.SnapshotMeta{Term: 1}, stateOf(t, &kv.Entry{Key: "restored", Value: []byte("yes")}))
			if _, err := leader.service.Restore(t.Context(), acl.AllowAll(), archive); err != nil {
				t.Fatal(err)
			}
			all.put("key", "after the restore")
			time.Sleep(time.Minute)
			all.isolate(cut.ID, false)
			time.Sleep(90 * time.Second)
			all.put("key", "after it is back")
			time.Sleep(5 * time.Second)
			if err := leader.Transfer(t.Context(), Peer{ID: cut.ID}); err != nil {
				t.Fatal(err)
			}
			all.start(down)
			all.equal()
		})
	})
}

// Nor does what a crash has left, between a snapshot that was received and the log that it replaces.
func TestCrashBeforeTheOldLogIsDeleted(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		l := lead(t, backend, nil)
		l.must(1, 1, 1, of(1, 2, 11))
		sink, err := l.store.Snapshots.Create(1, 8, 2, both, 1, l.wire)
		if err != nil {
			t.Fatal(err)
		}
		_, err = sink.Write([]byte{0x90})
		if err := errors.Join(err, sink.Close()); err != nil {
			t.Fatal(err)
		}
		l.restart(backend)
		if missing := l.without(1, 12); len(missing) != 12 {
			t.Errorf("of 12 entries of another history %v are gone", missing)
		}
	})
}
