package raftstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"lictor/raftstore/storage"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// A fakeLeader sends Raft RPCs to a real follower.
type fakeLeader struct {
	t         *testing.T
	dir       string
	store     *storage.Store
	trans     *raft.InmemTransport
	raft      *raft.Raft
	follower  *raft.MockFSM
	committed uint64
	halted    atomic.Bool
	stop      func() error
}

// newFakeLeader starts a follower with injected disk faults.
func newFakeLeader(t *testing.T, backend string, fault func(step string) error, options ...func(*storage.Config)) *fakeLeader {
	t.Helper()
	dir := t.TempDir()
	s, err := openStore(dir, backend, fault, options...)
	if err != nil {
		t.Fatal(err)
	}
	l := &fakeLeader{t: t, dir: dir, store: s}
	l.stop = l.run(true, nil)
	t.Cleanup(func() {
		if err := l.stop(); err != nil {
			t.Error(err)
		}
	})
	return l
}

// restart restarts the follower with a working disk.
func (l *fakeLeader) restart(backend string) {
	l.t.Helper()
	if err := l.stop(); err != nil {
		l.t.Fatal(err)
	}
	var err error
	if l.store, err = openStore(l.dir, backend, nil); err != nil {
		l.t.Fatal(err)
	}
	l.halted.Store(false)
	l.stop = l.run(false, nil)
}

// run starts Raft on the follower's store, and bootstraps it if first is set.
func (l *fakeLeader) run(first bool, change func(*raft.Config)) (stop func() error) {
	l.t.Helper()
	_, followerTrans := raft.NewInmemTransportWithTimeout("follower", time.Minute)
	_, l.trans = raft.NewInmemTransportWithTimeout("leader", time.Minute)
	l.trans.Connect("follower", followerTrans)
	ctx, cancel := context.WithCancel(context.Background())
	n := &Node{Config: Config{Dir: l.dir, Log: slog.New(slog.DiscardHandler), Fail: func(error) { l.halted.Store(true) }}, store: l.store, stop: func() {}, ctx: ctx}
	n.peers.node = n
	n.Advertise, n.stall.node = address("follower"), n
	n.trans = &transport{node: n, streams: new(streamLayer), consumer: make(chan raft.RPC), clones: &cloneGuard{node: n}}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "follower", hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout = time.Hour, time.Hour // no elections
	if change != nil {
		change(conf)
	}
	if first {
		if err := raft.BootstrapCluster(conf, l.store.Logs, l.store.Stable, l.store.Snapshots, followerTrans, twoServers); err != nil {
			l.t.Fatal(err)
		}
	}
	l.follower = &raft.MockFSM{}
	var err error
	if n.raft, err = raft.NewRaft(conf, l.follower, l.store.Logs, l.store.Stable, l.store.Snapshots, wrappedTransport{followerTrans, n.trans}); err != nil {
		l.t.Fatal(err)
	}
	l.raft = n.raft
	n.workers.Go(func() {
		for {
			select {
			case call := <-followerTrans.Consumer():
				n.trans.receive(call)
			case <-ctx.Done():
				return
			}
		}
	})
	return func() error {
		cancel()
		n.workers.Wait()
		return errors.Join(n.raft.Shutdown().Error(), l.store.Close())
	}
}

var (
	twoServers   = raft.Configuration{Servers: []raft.Server{{ID: "follower", Address: "follower"}, {ID: "leader", Address: "leader"}}}
	leaderHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}
)

// A wrappedTransport is an in-memory transport whose incoming RPCs go through this package's transport.
type wrappedTransport struct {
	*raft.InmemTransport
	wrapper *transport
}

func (r wrappedTransport) Consumer() <-chan raft.RPC { return r.wrapper.Consumer() }

// send sends an AppendEntries and reports whether it was accepted. A disk failure is an error.
func (l *fakeLeader) send(term, prevIndex, prevTerm uint64, entries []*raft.Log) (bool, error) {
	var response raft.AppendEntriesResponse
	err := l.trans.AppendEntries("follower", "follower", &raft.AppendEntriesRequest{
		RPCHeader: leaderHeader, Term: term, PrevLogEntry: prevIndex, PrevLogTerm: prevTerm, Entries: entries, LeaderCommitIndex: l.committed,
	}, &response)
	return response.Success, err
}

// mustAccept sends entries that the follower must accept.
func (l *fakeLeader) mustAccept(term, prevIndex, prevTerm uint64, entries []*raft.Log) {
	l.t.Helper()
	if ok, err := l.send(term, prevIndex, prevTerm, entries); !ok || err != nil {
		l.t.Fatalf("entries of term %d after index %d were rejected: %v", term, prevIndex, err)
	}
}

// mustReject sends entries that the follower must not accept.
func (l *fakeLeader) mustReject(term, prevIndex, prevTerm uint64, entries []*raft.Log) {
	l.t.Helper()
	if ok, _ := l.send(term, prevIndex, prevTerm, entries); ok {
		l.t.Fatalf("entries of term %d after index %d were accepted", term, prevIndex)
	}
}

// install sends an empty snapshot and reports whether it was accepted.
func (l *fakeLeader) install(term, lastIndex, lastTerm uint64) (bool, error) {
	time.Sleep(time.Millisecond) // Raft names a snapshot by its position and the millisecond
	var response raft.InstallSnapshotResponse
	content := []byte{0x90} // as a MockFSM writes it
	err := l.trans.InstallSnapshot("follower", "follower", &raft.InstallSnapshotRequest{
		RPCHeader: leaderHeader, SnapshotVersion: 1, Term: term, LastLogIndex: lastIndex, LastLogTerm: lastTerm, Size: int64(len(content)),
		Configuration: raft.EncodeConfiguration(twoServers), ConfigurationIndex: 1,
	}, &response, bytes.NewReader(content))
	return response.Success, err
}

// mustInstall sends a snapshot that the follower must accept.
func (l *fakeLeader) mustInstall(term, end uint64) {
	l.t.Helper()
	if ok, err := l.install(term, end, term); !ok || err != nil {
		l.t.Fatalf("snapshot at index %d was rejected: %v", end, err)
	}
}

// missingEntries returns the indexes in a range that are not on disk.
func (l *fakeLeader) missingEntries(from, to uint64) (missing []uint64) {
	for i := from; i <= to; i++ {
		if err := l.store.Disk.GetLog(i, new(raft.Log)); err != nil {
			missing = append(missing, i)
		}
	}
	return missing
}

// checkTerms checks the terms of the entries on disk, starting at index 2.
func (l *fakeLeader) checkTerms(terms ...uint64) {
	l.t.Helper()
	for i, term := range terms {
		var e raft.Log
		if err := l.store.Disk.GetLog(uint64(i+2), &e); err != nil || e.Term != term {
			l.t.Errorf("entry %d has term %d: %v", i+2, e.Term, err)
		}
	}
	if last, err := l.store.Disk.LastIndex(); err != nil || last != uint64(len(terms)+1) {
		l.t.Errorf("last index is %d: %v", last, err)
	}
}

// termEntries returns n entries whose term is also their data.
func termEntries(term uint64, from, n int) []*raft.Log {
	logs := entries(from, n, 0)
	for _, e := range logs {
		e.Term, e.Data = term, []byte{byte(term)}
	}
	return logs
}

// A fillableDisk fails log writes while full is set.
type fillableDisk struct{ full bool }

func (f *fillableDisk) fault(step string) error {
	if f.full && step == "store" {
		return syscall.ENOSPC
	}
	return nil
}

var backends = []string{storage.BackendWAL, storage.BackendBolt}

// forEachBackend runs a subtest for each log store backend.
func forEachBackend(t *testing.T, run func(t *testing.T, backend string)) {
	for _, b := range backends {
		t.Run(b, func(t *testing.T) { run(t, b) })
	}
}

// A follower whose disk fails at any step of replacing conflicting entries accepts them once the disk recovers.
func TestDiskFailsWhileEntriesAreReplaced(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		for after, failed := 0, true; failed; after++ {
			t.Run(fmt.Sprint("step ", after), func(t *testing.T) {
				fails, steps := false, 0
				l := newFakeLeader(t, backend, func(string) error {
					if !fails {
						return nil
					}
					if steps++; steps > after {
						return syscall.ENOSPC
					}
					return nil
				})
				l.mustAccept(1, 1, 1, termEntries(1, 2, 6))
				fails = true
				ok, _ := l.send(2, 4, 1, termEntries(2, 5, 2))
				fails, failed = false, !ok
				l.mustAccept(2, 4, 1, termEntries(2, 5, 2))
				if failed != (steps > after) {
					t.Errorf("failed %v after %d steps", failed, steps)
				}
				l.checkTerms(1, 1, 1, 2, 2)
			})
		}
	})
}

// Entries that were truncated but not replaced are written back before the next append.
func TestFailedTruncationIsUndone(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		disk := new(fillableDisk)
		l := newFakeLeader(t, backend, disk.fault)
		l.mustAccept(1, 1, 1, termEntries(1, 2, 6))
		disk.full = true
		l.mustReject(2, 4, 1, termEntries(2, 5, 1))
		disk.full = false
		l.mustAccept(3, 7, 1, termEntries(3, 8, 1)) // from a leader that has the old entries
		l.checkTerms(1, 1, 1, 1, 1, 1, 3)
	})
}

// A follower applies only entries that match the leader's log, even if the leader's commit index is higher.
func TestCommitIndexIsCappedAtRequest(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		disk := new(fillableDisk)
		l := newFakeLeader(t, backend, disk.fault)
		l.mustAccept(1, 1, 1, termEntries(1, 2, 6))
		disk.full = true
		l.committed = 6
		l.mustReject(2, 4, 1, termEntries(2, 5, 2))
		l.mustAccept(2, 1, 1, termEntries(1, 2, 2)) // both logs have these
		disk.full = false
		l.mustAccept(2, 4, 1, termEntries(2, 5, 2))
		eventually(t, func() bool { return len(l.follower.Logs()) == 5 })
		if got := bytes.Join(l.follower.Logs(), nil); !bytes.Equal(got, []byte{1, 1, 1, 2, 2}) {
			t.Errorf("applied entries of the terms %v", got)
		}
		l.checkTerms(1, 1, 1, 2, 2)
	})
}

// A follower with a full disk returns a disk error. A rejection would make the leader send earlier entries.
func TestLeaderLearnsOfAFullDisk(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		disk := new(fillableDisk)
		l := newFakeLeader(t, backend, disk.fault)
		l.mustAccept(1, 1, 1, termEntries(1, 2, 3))
		disk.full = true
		l.send(1, 4, 1, termEntries(1, 5, 1)) // the first failure marks the disk as failing
		for range 3 {
			if _, err := l.send(1, 4, 1, termEntries(1, 5, 1)); err == nil || !strings.HasPrefix(err.Error(), diskFails) {
				t.Errorf("got %v, want a disk error", err)
			}
			if ok, err := l.send(1, 5, 1, termEntries(1, 6, 1)); ok || err != nil {
				t.Errorf("entry after a gap: got %v, %v, want a rejection", ok, err)
			}
		}
		disk.full = false
		l.mustAccept(1, 4, 1, termEntries(1, 5, 2))
		l.checkTerms(1, 1, 1, 1, 1)
	})
}

// A server that cannot read its log returns a disk error instead of reporting missing entries.
func TestUnreadableLog(t *testing.T) {
	n := open(t, nil)
	defer n.Stop()
	if err := n.store.Close(); err != nil {
		t.Fatal(err)
	}
	responses := make(chan raft.RPCResponse, 1)
	n.trans.receive(raft.RPC{RespChan: responses, Command: &raft.AppendEntriesRequest{Term: 9, PrevLogEntry: 2, PrevLogTerm: 1}})
	if a := <-responses; !errors.Is(a.Error, storage.ErrNotOpen) || !strings.HasPrefix(a.Error.Error(), diskFails) {
		t.Errorf("got %v, %v, want a disk error", a.Response, a.Error)
	}
}

// Entries that follow a snapshot can be resent after a lost response, and a repeated snapshot does not delete them.
func TestResponseLostAfterSnapshot(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		l := newFakeLeader(t, backend, nil)
		l.mustInstall(1, 4)
		l.mustAccept(1, 4, 1, termEntries(1, 5, 3))
		l.mustAccept(1, 4, 1, termEntries(1, 5, 3))
		l.mustInstall(1, 4)
		l.mustAccept(2, 7, 1, termEntries(2, 8, 1))
		if missing := l.missingEntries(5, 8); len(missing) > 0 {
			t.Errorf("acknowledged entries are missing: %v", missing)
		}
	})
}

// Entries that follow a snapshot can be resent after the second write has failed.
func TestFullDiskAfterSnapshot(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		disk := new(fillableDisk)
		l := newFakeLeader(t, backend, disk.fault)
		l.mustInstall(1, 4)
		l.mustAccept(1, 4, 1, termEntries(1, 5, 1))
		disk.full = true
		l.mustReject(1, 5, 1, termEntries(1, 6, 1))
		disk.full = false
		l.mustAccept(1, 4, 1, termEntries(1, 5, 2))
	})
}

// Leftovers of a failed fsync do not block the next write, whether a read or a write reopens the WAL.
func TestSyncFailsForAWhile(t *testing.T) {
	fails := false
	l := newFakeLeader(t, storage.BackendWAL, func(step string) error {
		if fails && (step == "sync" || step == "reopen") {
			return syscall.EIO
		}
		return nil
	})
	l.mustAccept(1, 1, 1, termEntries(1, 2, 3))
	fails = true
	for range 3 {
		l.mustReject(1, 4, 1, termEntries(1, 5, 2))
	}
	fails = false
	for _, err := l.store.Logs.LastIndex(); err != nil; _, err = l.store.Logs.LastIndex() {
		time.Sleep(time.Millisecond)
	}
	l.mustAccept(1, 4, 1, termEntries(1, 5, 2))
	l.checkTerms(1, 1, 1, 1, 1)
}

// A faultyStore fails writes after storing them, and fails deletions without deleting.
type faultyStore struct {
	raft.LogStore
	failWrites, failDeletes bool
}

func (m *faultyStore) install(c *storage.Config) {
	c.WrapBackend = func(backend raft.LogStore) raft.LogStore { m.LogStore = backend; return m }
}

func (m *faultyStore) StoreLogs(entries []*raft.Log) error {
	if err := m.LogStore.StoreLogs(entries); err != nil || !m.failWrites {
		return err
	}
	return syscall.EIO
}

func (m *faultyStore) DeleteRange(from, to uint64) error {
	if m.failDeletes {
		return syscall.EIO
	}
	return m.LogStore.DeleteRange(from, to)
}

// A log that could not be deleted after a snapshot installation does not block later entries.
func TestAppendAfterFailedLogDeletion(t *testing.T) {
	for _, end := range []uint64{4, 100} {
		m := new(faultyStore)
		l := newFakeLeader(t, storage.BackendWAL, nil, m.install)
		l.mustAccept(1, 1, 1, termEntries(1, 2, 3))
		m.failDeletes = true
		l.mustInstall(2, end)
		m.failDeletes = false
		l.mustAccept(2, end, 2, termEntries(2, int(end)+1, 1))
		l.mustAccept(2, end+1, 2, termEntries(2, int(end)+2, 1))
	}
}

// Entries left by a failed write do not survive after the next leader's entries.
func TestNextLeaderReplacesFailedWrite(t *testing.T) {
	m := new(faultyStore)
	l := newFakeLeader(t, storage.BackendBolt, nil, m.install)
	l.mustAccept(1, 1, 1, termEntries(1, 2, 3))
	m.failWrites = true
	l.mustReject(1, 4, 1, termEntries(1, 5, 3))
	m.failWrites = false
	l.mustAccept(2, 4, 1, termEntries(2, 5, 1))
	l.checkTerms(1, 1, 1, 2)
}

// Entries left by a failed write are ignored: Raft has not seen their configuration changes, and reopening the WAL may lose them.
func TestFailedWriteLeftoversAreIgnored(t *testing.T) {
	t.Run("members", func(t *testing.T) {
		m := new(faultyStore)
		l := newFakeLeader(t, storage.BackendBolt, nil, m.install)
		more := twoServers.Clone()
		more.Servers = append(more.Servers, raft.Server{ID: "third", Address: "third"})
		sent := termEntries(1, 2, 2)
		sent[0].Type, sent[0].Data = raft.LogConfiguration, raft.EncodeConfiguration(more)
		m.failWrites = true
		l.mustReject(1, 1, 1, sent[:1])
		m.failWrites = false
		l.mustReject(1, 2, 1, sent[1:])
		l.mustAccept(1, 1, 1, sent)
		if now := l.raft.GetConfiguration().Configuration(); len(now.Servers) != 3 {
			t.Errorf("%+v", now)
		}
	})
	t.Run("lost", func(t *testing.T) {
		fails := ""
		l := newFakeLeader(t, storage.BackendWAL, func(step string) error {
			if step == fails {
				return syscall.ENOSPC
			}
			return nil
		})
		l.mustInstall(1, 4) // empties the log, which then accepts any index

		for _, fails = range []string{"sync", "create"} { // the sync of the entries, then the new segment after their truncation
			l.mustReject(1, 4, 1, termEntries(1, 5, 3))
		}
		fails = ""
		l.mustReject(1, 7, 1, termEntries(1, 8, 1))
		l.mustAccept(1, 4, 1, termEntries(1, 5, 4))
		if missing := l.missingEntries(5, 8); len(missing) > 0 {
			t.Errorf("acknowledged entries are missing: %v", missing)
		}
	})
}

// A pending undo of a truncation survives a log compaction.
func TestCompactedBeforeADeletionIsUndone(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		disk := new(fillableDisk)
		l := newFakeLeader(t, backend, disk.fault)
		l.mustAccept(1, 1, 1, termEntries(1, 2, 6))
		disk.full = true
		l.mustReject(2, 4, 1, termEntries(2, 5, 1))
		sink, err := l.store.Snapshots.Create(1, 4, 1, twoServers, 1, l.trans)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(sink.Close(), l.store.Logs.DeleteRange(1, 4)); err != nil {
			t.Fatal(err)
		}
		disk.full = false
		l.mustAccept(3, 7, 1, termEntries(3, 8, 1))
		if missing := l.missingEntries(5, 8); len(missing) > 0 {
			t.Errorf("acknowledged entries are missing: %v", missing)
		}
	})
}

// A server halts if a truncation cannot be undone because Raft has rolled back a configuration change with it.
func TestIrreversibleTruncationHalts(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		disk := new(fillableDisk)
		s, err := openStore(t.TempDir(), backend, disk.fault)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		old := termEntries(1, 1, 6)
		old[4].Type, old[4].Data = raft.LogConfiguration, raft.EncodeConfiguration(twoServers)
		if err := s.Logs.StoreLogs(old); err != nil {
			t.Fatal(err)
		}
		if err := s.Logs.DeleteRange(4, 6); err != nil {
			t.Fatal(err)
		}
		disk.full = true
		var cause error
		s.Logs.Halt = func(err error) { cause = err }
		if err := s.Logs.StoreLogs(termEntries(2, 4, 1)); err == nil || !errors.Is(cause, err) {
			t.Errorf("the write failed with %v, and the server halted with %v", err, cause)
		}
		disk.full = false
		if s.Logs.StoreLogs(termEntries(2, 4, 1)) == nil || s.Logs.DeleteRange(3, 3) == nil {
			t.Error("the log is still writable")
		}
	})
}
