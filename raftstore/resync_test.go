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

// A follower whose snapshot conflicts with a leader's request rejects the request, halts, and restarts with empty state.
func TestResyncAfterDivergence(t *testing.T) {
	for name, send := range map[string]func(l *fakeLeader) (accepted bool){
		"entries up to its end":       func(l *fakeLeader) bool { ok, _ := l.send(2, 8, 2, termEntries(2, 9, 2)); return ok },
		"entries before it":           func(l *fakeLeader) bool { ok, _ := l.send(2, 6, 2, termEntries(2, 7, 2)); return ok },
		"the entry at its end":        func(l *fakeLeader) bool { ok, _ := l.send(2, 10, 2, termEntries(2, 11, 1)); return ok },
		"the first entries":           func(l *fakeLeader) bool { ok, _ := l.send(2, 0, 0, termEntries(2, 1, 5)); return ok },
		"a snapshot that ends before": func(l *fakeLeader) bool { ok, _ := l.install(2, 8, 2); return ok },
	} {
		t.Run(name, func(t *testing.T) {
			forEachBackend(t, func(t *testing.T, backend string) {
				l := newFakeLeader(t, backend, nil)
				l.mustAccept(1, 1, 1, termEntries(1, 2, 3))
				l.mustInstall(1, 10)
				l.mustAccept(1, 10, 1, termEntries(1, 11, 2))
				if send(l) {
					t.Error("the request was accepted")
				}
				if !l.halted.Load() {
					t.Fatal("the follower did not halt")
				}
				l.restart(backend)
				l.mustAccept(3, 0, 0, append(termEntries(1, 1, 6), termEntries(3, 7, 1)...))
				l.checkTerms(1, 1, 1, 1, 1, 3)
				if snapshots, err := l.store.Snapshots.List(); err != nil || len(snapshots) > 0 {
					t.Errorf("snapshots are left: %v %v", snapshots, err)
				}
				l.restart(backend)
				l.checkTerms(1, 1, 1, 1, 1, 3)
			})
		})
	}
}

// A log that conflicts with a snapshot's last entry is discarded. A leader that has its later entries would otherwise apply them to
// the snapshot's state.
func TestLogConflictsWithSnapshot(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		l := newFakeLeader(t, backend, nil)
		l.mustAccept(5, 1, 1, termEntries(5, 2, 8))
		l.mustAccept(6, 9, 5, termEntries(6, 10, 2))
		if ok, _ := l.install(7, 10, 5); ok || !l.halted.Load() {
			t.Error("the request was accepted")
		}
		l.restart(backend)
		if ok, err := l.install(7, 10, 5); !ok {
			t.Fatal(err)
		}
		if ok, _ := l.send(8, 11, 6, termEntries(8, 12, 1)); ok {
			t.Error("diverged entries were accepted after the snapshot")
		}
	})
}

// A snapshot with a higher index but a lower term than the follower's also shows a divergence.
func TestLaterSnapshotWithOlderTerm(t *testing.T) {
	l := newFakeLeader(t, storage.BackendWAL, nil)
	l.mustAccept(5, 1, 1, termEntries(4, 2, 8))
	l.mustInstall(5, 10)
	if ok, _ := l.install(6, 20, 4); ok || !l.halted.Load() {
		t.Error("the request was accepted")
	}
}

// A replaced log that could not be deleted is not used to match a leader's diverged entries.
func TestStaleLogBelowASnapshot(t *testing.T) {
	fails := ""
	l := newFakeLeader(t, storage.BackendWAL, func(step string) error {
		if step == fails {
			return syscall.ENOSPC
		}
		return nil
	})
	l.mustAccept(5, 1, 1, termEntries(4, 2, 8))
	fails = "create"
	l.mustInstall(5, 10)
	fails = ""
	if ok, _ := l.send(6, 9, 4, termEntries(6, 10, 3)); ok || !l.halted.Load() {
		t.Error("diverged entries were accepted after the snapshot")
	}
}

// A resyncing server grants and requests votes only for a log that reaches the end of the one it discarded.
func TestVoteDuringResync(t *testing.T) {
	l := newFakeLeader(t, storage.BackendWAL, nil)
	l.mustInstall(2, 10)
	l.mustAccept(2, 10, 2, termEntries(2, 11, 2))
	l.mustReject(3, 8, 3, termEntries(3, 9, 2))
	l.restart(storage.BackendWAL)
	l.restart(storage.BackendWAL)
	l.mustAccept(4, 0, 0, termEntries(1, 1, 5))
	for i, c := range []struct {
		last storage.Position
		vote bool
	}{{storage.Position{Term: 1, Index: 20}, false}, {storage.Position{Term: 2, Index: 6}, false}, {storage.Position{Term: 2, Index: 7}, true}, {storage.Position{Term: 3, Index: 9}, true}} {
		request := raft.RequestVoteRequest{RPCHeader: leaderHeader, Term: uint64(5 + i), LastLogIndex: c.last.Index, LastLogTerm: c.last.Term, LeadershipTransfer: true}
		var response raft.RequestVoteResponse
		if err := l.trans.RequestVote("follower", "follower", &request, &response); response.Granted != c.vote || (err == nil) != c.vote {
			t.Errorf("vote for a log that ends at %+v: %v, %v", c.last, response.Granted, err)
		}
		if c.vote {
			continue
		}
		own := &transport{node: &Node{store: l.store}}
		if err := own.RequestVote("leader", "leader", &request, &response); !errors.Is(err, errBehind) {
			t.Errorf("requested votes with a log that ends at %+v: %v", c.last, err)
		}
	}
}

// A resync that was interrupted by a crash discards all old state, and the next start keeps new entries.
func TestInterruptedResync(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		for _, drop := range []func(s *storage.Store, dir string) error{
			func(*storage.Store, string) error { return nil },
			func(_ *storage.Store, dir string) error { return os.RemoveAll(filepath.Join(dir, "snapshots")) },
			func(s *storage.Store, _ string) error {
				first, err := s.Logs.FirstIndex()
				last, lastErr := s.Logs.LastIndex()
				return errors.Join(err, lastErr, s.Logs.LogStore.DeleteRange(first, last))
			},
		} {
			l := newFakeLeader(t, backend, nil)
			l.mustInstall(1, 10)
			l.mustAccept(1, 10, 1, termEntries(1, 11, 5))
			l.mustReject(2, 8, 2, termEntries(2, 9, 2))
			if err := drop(l.store, l.dir); err != nil {
				t.Fatal(err)
			}
			l.restart(backend)
			l.mustAccept(3, 0, 0, termEntries(1, 1, 3))
			l.restart(backend)
			l.checkTerms(1, 1)
		}
	})
}

// A resyncing server whose first log entries list only itself does not elect itself, at startup or after a timeout.
func TestResyncingServerDoesNotElectItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := newCluster(t, onDisk(dir, nil), "a")
		for i := range 20 {
			c.put("key", fmt.Sprint(i))
		}
		l := c.server("a")
		var first []*raft.Log
		for i := range 10 { // a leader's first batch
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
		conf := testConfig(filepath.Join(dir, "a"))
		s, err := storage.Open(conf.storageConfig())
		if err != nil {
			t.Fatal(err)
		}
		last, err := storage.LastPosition(s.Logs, s.Snapshots)
		if err := errors.Join(err, s.ScheduleResync(last), s.Close()); err != nil {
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
		if c.server("a").IsLeader() {
			t.Error("the resyncing server elected itself")
		}
		c.isolate("a", false)
		c.requireConverged()
	})
}

// Outage recovery uses the state that a scheduled resync would discard, because it may be the only copy. Planning the recovery
// changes nothing.
func TestRecoveryCancelsResync(t *testing.T) {
	dir := lostQuorum(t, storage.BackendWAL)
	conf := testConfig(dir)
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
		t.Error("planning discarded the log")
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	writePeers(t, dir, `[{"id": "one", "address": "127.0.0.1:1"}]`)
	n := open(t, func(c *Config) { c.Dir, c.Bootstrap = dir, false }) // waits until it is the leader
	defer n.Stop()
	if value(n, "last") != "1" {
		t.Error("data is missing after the recovery")
	}
}

// A stalled snapshot from an earlier leader does not block other RPCs.
func TestStalledSnapshotFromOldLeader(t *testing.T) {
	l := newFakeLeader(t, storage.BackendWAL, nil)
	l.mustAccept(5, 1, 1, termEntries(5, 2, 3))
	reader, writer := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- l.trans.InstallSnapshot("follower", "follower", &raft.InstallSnapshotRequest{
			RPCHeader: leaderHeader, SnapshotVersion: 1, Term: 4, LastLogIndex: 10, LastLogTerm: 4, Size: 100, Configuration: raft.EncodeConfiguration(twoServers), ConfigurationIndex: 1,
		}, &raft.InstallSnapshotResponse{}, reader)
	}()
	if _, err := writer.Write([]byte{0x90}); err != nil { // returns once the follower reads
		t.Fatal(err)
	}
	l.mustAccept(5, 4, 5, termEntries(5, 5, 1))
	if err := errors.Join(writer.Close(), <-ended); err != nil {
		t.Error(err)
	}
}

// A server whose first log entries list another server as the only peer does not count as caught up.
func TestCaughtUpWithTheFirstEntries(t *testing.T) {
	n := open(t, nil)
	defer n.Stop()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	next := n.applied.Index() + 10
	if err := n.reads.awaitApplied(canceled, next); err != nil {
		t.Errorf("the only member waits for itself: %v", err)
	}
	n.store.Observer.Replace(1, configurationOf("other"))
	if n.reads.awaitApplied(canceled, next) == nil {
		t.Error("the server did not wait for the read index")
	}
}
