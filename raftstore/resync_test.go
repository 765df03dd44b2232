package raftstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// What a leader sends tells a follower that the snapshot it has is of another history. It acknowledges none of that, and has nothing left when it is
// started again.
func TestBeginAnew(t *testing.T) {
	for what, tells := range map[string]func(l *leading) (taken bool){
		"entries up to its end":       func(l *leading) bool { ok, _ := l.send(2, 8, 2, of(2, 9, 2)); return ok },
		"entries before it":           func(l *leading) bool { ok, _ := l.send(2, 6, 2, of(2, 7, 2)); return ok },
		"the entry at its end":        func(l *leading) bool { ok, _ := l.send(2, 10, 2, of(2, 11, 1)); return ok },
		"the first entries":           func(l *leading) bool { ok, _ := l.send(2, 0, 0, of(2, 1, 5)); return ok },
		"a snapshot that ends before": func(l *leading) bool { ok, _ := l.install(2, 8, 2); return ok },
	} {
		t.Run(what, func(t *testing.T) {
			each(t, func(t *testing.T, backend string) {
				l := lead(t, backend, nil)
				l.must(1, 1, 1, of(1, 2, 3))
				l.mustInstall(1, 10)
				l.must(1, 10, 1, of(1, 11, 2))
				if tells(l) {
					t.Error("taken")
				}
				if !l.ended.Load() {
					t.Fatal("it goes on")
				}
				l.restart(backend)
				l.must(3, 0, 0, append(of(1, 1, 6), of(3, 7, 1)...))
				l.has(1, 1, 1, 1, 1, 3)
				if have, err := l.store.Snapshots.List(); err != nil || len(have) > 0 {
					t.Errorf("snapshots are left: %v %v", have, err)
				}
				l.restart(backend)
				l.has(1, 1, 1, 1, 1, 3)
			})
		})
	}
}

// What a follower has behind an entry that is another one than the last of a snapshot does not stay there: a leader who has it would go on upon the state
// of the snapshot.
func TestLogThatStraysFromASnapshot(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		l := lead(t, backend, nil)
		l.must(5, 1, 1, of(5, 2, 8))
		l.must(6, 9, 5, of(6, 10, 2))
		if ok, _ := l.install(7, 10, 5); ok || !l.ended.Load() {
			t.Error("taken")
		}
		l.restart(backend)
		if ok, err := l.install(7, 10, 5); !ok {
			t.Fatal(err)
		}
		if ok, _ := l.send(8, 11, 6, of(8, 12, 1)); ok {
			t.Error("entries of another history are taken upon the state of the snapshot")
		}
	})
}

// A snapshot with a later end, whose term is older than that of the follower's, is of another history, too.
func TestOlderTermBehindASnapshot(t *testing.T) {
	l := lead(t, storage.BackendWAL, nil)
	l.must(5, 1, 1, of(4, 2, 8))
	l.mustInstall(5, 10)
	if ok, _ := l.install(6, 20, 4); ok || !l.ended.Load() {
		t.Error("taken")
	}
}

// A log that a snapshot has replaced, and that could not be deleted, does not stand for what comes before entries of another history.
func TestStaleLogBelowASnapshot(t *testing.T) {
	fails := ""
	l := lead(t, storage.BackendWAL, func(step string) error {
		if step == fails {
			return syscall.ENOSPC
		}
		return nil
	})
	l.must(5, 1, 1, of(4, 2, 8))
	fails = "create"
	l.mustInstall(5, 10)
	fails = ""
	if ok, _ := l.send(6, 9, 4, of(6, 10, 3)); ok || !l.ended.Load() {
		t.Error("entries of another history are taken upon the state of a snapshot")
	}
}

// A server that has begun anew votes as if it still had the log that it has dropped, and stands for election only when it has as much.
func TestVoteAfterABeginAnew(t *testing.T) {
	l := lead(t, storage.BackendWAL, nil)
	l.mustInstall(2, 10)
	l.must(2, 10, 2, of(2, 11, 2))
	l.refused(3, 8, 3, of(3, 9, 2))
	l.restart(storage.BackendWAL)
	l.restart(storage.BackendWAL)
	l.must(4, 0, 0, of(1, 1, 5))
	for i, c := range []struct {
		last storage.Position
		vote bool
	}{{storage.Position{Term: 1, Index: 20}, false}, {storage.Position{Term: 2, Index: 6}, false}, {storage.Position{Term: 2, Index: 7}, true}, {storage.Position{Term: 3, Index: 9}, true}} {
		ask := raft.RequestVoteRequest{RPCHeader: head, Term: uint64(5 + i), LastLogIndex: c.last.Index, LastLogTerm: c.last.Term, LeadershipTransfer: true}
		var answer raft.RequestVoteResponse
		if err := l.wire.RequestVote("follower", "follower", &ask, &answer); answer.Granted != c.vote || (err == nil) != c.vote {
			t.Errorf("a log that ends with %+v gets a vote: %v %v", c.last, answer.Granted, err)
		}
		if c.vote {
			continue
		}
		own := &transport{node: &Node{store: l.store}}
		if err := own.RequestVote("leader", "leader", &ask, &answer); !errors.Is(err, errBehind) {
			t.Errorf("asks for votes with a log that ends with %+v: %v", c.last, err)
		}
	}
}

// Whatever a crash has left of the log and the snapshots, nothing of it stays when a server begins anew, and the next start keeps what comes.
func TestBeginAnewIsInterrupted(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		for _, drop := range []func(s *storage.Store, dir string) error{
			func(*storage.Store, string) error { return nil },
			func(_ *storage.Store, dir string) error { return os.RemoveAll(filepath.Join(dir, "snapshots")) },
			func(s *storage.Store, _ string) error {
				first, err := s.Logs.FirstIndex()
				last, lastErr := s.Logs.LastIndex()
				return errors.Join(err, lastErr, s.Logs.LogStore.DeleteRange(first, last))
			},
		} {
			l := lead(t, backend, nil)
			l.mustInstall(1, 10)
			l.must(1, 10, 1, of(1, 11, 5))
			l.refused(2, 8, 2, of(2, 9, 2))
			if err := drop(l.store, l.dir); err != nil {
				t.Fatal(err)
			}
			l.restart(backend)
			l.must(3, 0, 0, of(1, 1, 3))
			l.restart(backend)
			l.has(1, 1)
		}
	})
}

// A server that has made its cluster, and begins anew, does not lead by itself while its log names no other members yet: neither when it is started again,
// nor when it misses the leader.
func TestBehindAndAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := newCluster(t, onDisk(dir, nil), "a")
		for i := range 20 {
			c.put("key", fmt.Sprint(i))
		}
		l := c.at("a")
		var first []*raft.Log
		for i := range 10 { // what a leader's first message may have
			e := new(raft.Log)
			if err := l.store.Logs.GetLog(uint64(i+1), e); err != nil {
				t.Fatal(err)
			}
			first = append(first, e)
		}
		for _, id := range []string{"b", "c"} {
			if err := l.AddVoter(t.Context(), id, c.add(id).address); err != nil {
				t.Fatal(err)
			}
		}
		c.put("last", "yes")
		c.isolate("a", true)
		c.kill("a")
		conf := quiet(filepath.Join(dir, "a"))
		s, err := storage.Open(conf.storageConfig())
		if err != nil {
			t.Fatal(err)
		}
		had, err := storage.LastPosition(s.Logs, s.Snapshots)
		if err := errors.Join(err, s.ScheduleResync(had), s.Close()); err != nil {
			t.Fatal(err)
		}
		if s, err = storage.Open(conf.storageConfig()); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.Logs.StoreLogs(first), s.Close()); err != nil {
			t.Fatal(err)
		}
		c.start("a")
		time.Sleep(time.Minute)
		if c.at("a").Leads() {
			t.Error("it leads by itself")
		}
		c.isolate("a", false)
		c.equal()
	})
}

// A cluster is recovered from what a server has that was to begin anew, as it may be all that is left. To look at what that would do changes nothing.
func TestRecoverInsteadOfABeginAnew(t *testing.T) {
	dir := lostQuorum(t, storage.BackendWAL)
	conf := quiet(dir)
	conf.ID, conf.SegmentSize = "one", 1<<20
	s, err := storage.Open(conf.storageConfig())
	if err := errors.Join(err, s.ScheduleResync(storage.Position{Term: 9, Index: 1000}), s.SetDiscarded(storage.Position{Term: 9, Index: 2000}), s.Close()); err != nil {
		t.Fatal(err)
	}
	r, err := PlanRecovery(*conf, []Server{{ID: "one", Address: "127.0.0.1:1", Voter: true}})
	if err != nil {
		t.Fatal(err)
	}
	if r.LastIndex == 0 {
		t.Error("nothing is left")
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	writePeers(t, dir, `[{"id": "one", "address": "127.0.0.1:1"}]`)
	n := open(t, func(c *Config) { c.Dir, c.Bootstrap = dir, false }) // it leads
	defer n.Stop()
	if value(n, "last") != "1" {
		t.Error("recovered with nothing")
	}
}

// A snapshot of a leader of the past whose end never comes, as it was cut off, holds up nobody.
func TestLateSnapshotWithoutEnd(t *testing.T) {
	l := lead(t, storage.BackendWAL, nil)
	l.must(5, 1, 1, of(5, 2, 3))
	hangs, cut := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- l.wire.InstallSnapshot("follower", "follower", &raft.InstallSnapshotRequest{
			RPCHeader: head, SnapshotVersion: 1, Term: 4, LastLogIndex: 10, LastLogTerm: 4, Size: 100, Configuration: raft.EncodeConfiguration(both), ConfigurationIndex: 1,
		}, &raft.InstallSnapshotResponse{}, hangs)
	}()
	if _, err := cut.Write([]byte{0x90}); err != nil { // it is being read
		t.Fatal(err)
	}
	l.must(5, 4, 5, of(5, 5, 1))
	if err := errors.Join(cut.Close(), <-ended); err != nil {
		t.Error(err)
	}
}

// A server that has got the first entries alone, which name another one as the only member, is not up to date by that.
func TestCaughtUpWithTheFirstEntries(t *testing.T) {
	n := open(t, nil)
	defer n.Stop()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	next := n.applied.Index() + 10
	if err := n.reads.awaitApplied(ended, next); err != nil {
		t.Errorf("the only member waits for itself: %v", err)
	}
	n.store.Observer.Replace(1, configurationOf("other"))
	if n.reads.awaitApplied(ended, next) == nil {
		t.Error("it answers from what it has")
	}
}
