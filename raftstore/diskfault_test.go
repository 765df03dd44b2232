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

// A leading acts as the leader of a follower that runs Raft with a storage of ours.
type leading struct {
	t         *testing.T
	dir       string
	store     *storage.Store
	wire      *raft.InmemTransport
	raft      *raft.Raft
	follower  *raft.MockFSM
	committed uint64
	ended     atomic.Bool // by itself
	stop      func() error
}

// lead makes a follower with a storage whose disk fails at some steps.
func lead(t *testing.T, backend string, reached func(step string) error, options ...func(*storage.Config)) *leading {
	t.Helper()
	dir := t.TempDir()
	s, err := start(dir, backend, reached, options...)
	if err != nil {
		t.Fatal(err)
	}
	l := &leading{t: t, dir: dir, store: s}
	l.stop = l.run(true, nil)
	t.Cleanup(func() {
		if err := l.stop(); err != nil {
			t.Error(err)
		}
	})
	return l
}

// restart starts the follower again, on a disk that works.
func (l *leading) restart(backend string) {
	l.t.Helper()
	if err := l.stop(); err != nil {
		l.t.Fatal(err)
	}
	var err error
	if l.store, err = start(l.dir, backend, nil); err != nil {
		l.t.Fatal(err)
	}
	l.ended.Store(false)
	l.stop = l.run(false, nil)
}

// run starts Raft on the follower's storage, for the first time or again.
func (l *leading) run(first bool, change func(*raft.Config)) (stop func() error) {
	l.t.Helper()
	_, mine := raft.NewInmemTransportWithTimeout("follower", time.Minute)
	_, l.wire = raft.NewInmemTransportWithTimeout("leader", time.Minute)
	l.wire.Connect("follower", mine)
	ctx, cancel := context.WithCancel(context.Background())
	n := &Node{Config: Config{Dir: l.dir, Log: slog.New(slog.DiscardHandler), Fail: func(error) { l.ended.Store(true) }}, store: l.store, stop: func() {}, ctx: ctx}
	n.peers.node = n
	n.Advertise = address("follower")
	n.trans = &transport{node: n, wire: new(stream), calls: make(chan raft.RPC), clones: &cloneGuard{node: n}}
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "follower", hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout = time.Hour, time.Hour // nobody else is there
	if change != nil {
		change(conf)
	}
	if first {
		if err := raft.BootstrapCluster(conf, l.store.Logs, l.store.Stable, l.store.Snapshots, mine, both); err != nil {
			l.t.Fatal(err)
		}
	}
	l.follower = &raft.MockFSM{}
	var err error
	if n.raft, err = raft.NewRaft(conf, l.follower, l.store.Logs, l.store.Stable, l.store.Snapshots, received{mine, n.trans}); err != nil {
		l.t.Fatal(err)
	}
	l.raft = n.raft
	n.done.Go(func() {
		for {
			select {
			case call := <-mine.Consumer():
				n.trans.receive(call)
			case <-ctx.Done():
				return
			}
		}
	})
	return func() error {
		cancel()
		n.done.Wait()
		return errors.Join(n.raft.Shutdown().Error(), l.store.Close())
	}
}

var (
	both = raft.Configuration{Servers: []raft.Server{{ID: "follower", Address: "follower"}, {ID: "leader", Address: "leader"}}}
	head = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte("leader")}
)

// received is a transport in memory whose calls go through one of ours.
type received struct {
	*raft.InmemTransport
	ours *transport
}

func (r received) Consumer() <-chan raft.RPC { return r.ours.Consumer() }

// send sends entries of a term behind one that both have, and tells whether they are taken. It is an error if the disk fails.
func (l *leading) send(term, before, termBefore uint64, entries []*raft.Log) (bool, error) {
	var answer raft.AppendEntriesResponse
	err := l.wire.AppendEntries("follower", "follower", &raft.AppendEntriesRequest{
		RPCHeader: head, Term: term, PrevLogEntry: before, PrevLogTerm: termBefore, Entries: entries, LeaderCommitIndex: l.committed,
	}, &answer)
	return answer.Success, err
}

// must is send of entries that have to be taken.
func (l *leading) must(term, before, termBefore uint64, entries []*raft.Log) {
	l.t.Helper()
	if ok, err := l.send(term, before, termBefore, entries); !ok || err != nil {
		l.t.Fatalf("entries of term %d behind %d are refused: %v", term, before, err)
	}
}

// refused is send of entries that cannot be taken.
func (l *leading) refused(term, before, termBefore uint64, entries []*raft.Log) {
	l.t.Helper()
	if ok, _ := l.send(term, before, termBefore, entries); ok {
		l.t.Fatalf("entries of term %d behind %d are taken by a disk that fails", term, before)
	}
}

// install sends a snapshot of nothing that ends with an entry of a term, and tells whether it is taken.
func (l *leading) install(term, end, termOfEnd uint64) (bool, error) {
	var answer raft.InstallSnapshotResponse
	content := []byte{0x90} // as a MockFSM writes it
	err := l.wire.InstallSnapshot("follower", "follower", &raft.InstallSnapshotRequest{
		RPCHeader: head, SnapshotVersion: 1, Term: term, LastLogIndex: end, LastLogTerm: termOfEnd, Size: int64(len(content)),
		Configuration: raft.EncodeConfiguration(both), ConfigurationIndex: 1,
	}, &answer, bytes.NewReader(content))
	return answer.Success, err
}

// mustInstall is install of a snapshot that has to be taken.
func (l *leading) mustInstall(term, end uint64) {
	l.t.Helper()
	if ok, err := l.install(term, end, term); !ok || err != nil {
		l.t.Fatalf("a snapshot up to %d is refused: %v", end, err)
	}
}

// without tells which entries are not on disk.
func (l *leading) without(from, to uint64) (missing []uint64) {
	for i := from; i <= to; i++ {
		if err := l.store.Disk.GetLog(i, new(raft.Log)); err != nil {
			missing = append(missing, i)
		}
	}
	return missing
}

// has checks the terms of the entries that are on disk, from the second on.
func (l *leading) has(terms ...uint64) {
	l.t.Helper()
	for i, term := range terms {
		var e raft.Log
		if err := l.store.Disk.GetLog(uint64(i+2), &e); err != nil || e.Term != term {
			l.t.Errorf("entry %d is of term %d: %v", i+2, e.Term, err)
		}
	}
	if last, err := l.store.Disk.LastIndex(); err != nil || last != uint64(len(terms)+1) {
		l.t.Errorf("the log ends with %d: %v", last, err)
	}
}

// of makes entries of a term, which is also what they say.
func of(term uint64, from, n int) []*raft.Log {
	made := entries(from, n, 0)
	for _, e := range made {
		e.Term, e.Data = term, []byte{byte(term)}
	}
	return made
}

// full is a disk that can be full.
type full struct{ now bool }

func (f *full) reached(step string) error {
	if f.now && step == "store" {
		return syscall.ENOSPC
	}
	return nil
}

var backends = []string{storage.BackendWAL, storage.BackendBolt}

// each runs a test with each backend.
func each(t *testing.T, run func(t *testing.T, backend string)) {
	for _, b := range backends {
		t.Run(b, func(t *testing.T) { run(t, b) })
	}
}

// A follower whose disk fails while it replaces entries that its leader does not have, at whichever step, takes them when the
// disk works again.
func TestDiskFailsWhileEntriesAreReplaced(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		for after, failed := 0, true; failed; after++ {
			t.Run(fmt.Sprint("step ", after), func(t *testing.T) {
				fails, steps := false, 0
				l := lead(t, backend, func(string) error {
					if !fails {
						return nil
					}
					if steps++; steps > after {
						return syscall.ENOSPC
					}
					return nil
				})
				l.must(1, 1, 1, of(1, 2, 6))
				fails = true
				ok, _ := l.send(2, 4, 1, of(2, 5, 2))
				fails, failed = false, !ok
				l.must(2, 4, 1, of(2, 5, 2))
				if failed != (steps > after) {
					t.Errorf("failed %v after %d steps", failed, steps)
				}
				l.has(1, 1, 1, 2, 2)
			})
		}
	})
}

// What was deleted and not replaced is written again before what comes behind it.
func TestEntriesBehindThoseThatWereNotReplaced(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		disk := new(full)
		l := lead(t, backend, disk.reached)
		l.must(1, 1, 1, of(1, 2, 6))
		disk.now = true
		l.refused(2, 4, 1, of(2, 5, 1))
		disk.now = false
		l.must(3, 7, 1, of(3, 8, 1)) // of a leader that has the old ones, too
		l.has(1, 1, 1, 1, 1, 1, 3)
	})
}

// A follower applies nothing that its leader has not vouched for, though it has committed as many entries.
func TestOnlyWhatTheLeaderHasIsApplied(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		disk := new(full)
		l := lead(t, backend, disk.reached)
		l.must(1, 1, 1, of(1, 2, 6))
		disk.now = true
		l.committed = 6
		l.refused(2, 4, 1, of(2, 5, 2))
		l.must(2, 1, 1, of(1, 2, 2)) // which both have
		disk.now = false
		l.must(2, 4, 1, of(2, 5, 2))
		until(t, func() bool { return len(l.follower.Logs()) == 5 })
		if got := bytes.Join(l.follower.Logs(), nil); !bytes.Equal(got, []byte{1, 1, 1, 2, 2}) {
			t.Errorf("applied entries of the terms %v", got)
		}
		l.has(1, 1, 1, 2, 2)
	})
}

// While a follower's disk is full, its leader learns that, and not that entries are missing, of which it would send earlier ones.
func TestLeaderLearnsOfAFullDisk(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		disk := new(full)
		l := lead(t, backend, disk.reached)
		l.must(1, 1, 1, of(1, 2, 3))
		disk.now = true
		l.send(1, 4, 1, of(1, 5, 1)) // the first failure tells
		for range 3 {
			if _, err := l.send(1, 4, 1, of(1, 5, 1)); err == nil || !strings.HasPrefix(err.Error(), diskFails) {
				t.Errorf("an entry that cannot be written: %v", err)
			}
			if ok, err := l.send(1, 5, 1, of(1, 6, 1)); ok || err != nil {
				t.Errorf("an entry behind one that is missing: %v %v", ok, err)
			}
		}
		disk.now = false
		l.must(1, 4, 1, of(1, 5, 2))
		l.has(1, 1, 1, 1, 1)
	})
}

// A server that cannot read its log does not say that it lacks the entries before those that it is sent.
func TestUnreadableLog(t *testing.T) {
	n := open(t, nil)
	defer n.Stop()
	if err := n.store.Close(); err != nil {
		t.Fatal(err)
	}
	answer := make(chan raft.RPCResponse, 1)
	n.trans.receive(raft.RPC{RespChan: answer, Command: &raft.AppendEntriesRequest{Term: 9, PrevLogEntry: 2, PrevLogTerm: 1}})
	if a := <-answer; !errors.Is(a.Error, storage.ErrNotOpen) || !strings.HasPrefix(a.Error.Error(), diskFails) {
		t.Errorf("answers %v %v", a.Response, a.Error)
	}
}

// What comes behind a snapshot is taken again if its answer was lost, and nothing of it is lost by another snapshot.
func TestAnswerLostBehindASnapshot(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		l := lead(t, backend, nil)
		l.mustInstall(1, 4)
		l.must(1, 4, 1, of(1, 5, 3))
		l.must(1, 4, 1, of(1, 5, 3))
		l.mustInstall(1, 4)
		l.must(2, 7, 1, of(2, 8, 1))
		if missing := l.without(5, 8); len(missing) > 0 {
			t.Errorf("acknowledged, and not there: %v", missing)
		}
	})
}

// So it is if the second write behind a snapshot fails.
func TestFullDiskBehindASnapshot(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		disk := new(full)
		l := lead(t, backend, disk.reached)
		l.mustInstall(1, 4)
		l.must(1, 4, 1, of(1, 5, 1))
		disk.now = true
		l.refused(1, 5, 1, of(1, 6, 1))
		disk.now = false
		l.must(1, 4, 1, of(1, 5, 2))
	})
}

// What a write has left whose sync failed is not in the way of the next one, whoever opens the log anew.
func TestSyncFailsForAWhile(t *testing.T) {
	fails := false
	l := lead(t, storage.BackendWAL, func(step string) error {
		if fails && (step == "sync" || step == "reopen") {
			return syscall.EIO
		}
		return nil
	})
	l.must(1, 1, 1, of(1, 2, 3))
	fails = true
	for range 3 {
		l.refused(1, 4, 1, of(1, 5, 2))
	}
	fails = false
	for _, err := l.store.Logs.LastIndex(); err != nil; _, err = l.store.Logs.LastIndex() {
		time.Sleep(time.Millisecond)
	}
	l.must(1, 4, 1, of(1, 5, 2))
	l.has(1, 1, 1, 1, 1)
}

// A moody store says that it has failed, whether or not it has.
type moody struct {
	raft.LogStore
	stores, keeps bool // it stores; it deletes nothing
}

func (m *moody) install(c *storage.Config) {
	c.WrapBackend = func(backend raft.LogStore) raft.LogStore { m.LogStore = backend; return m }
}

func (m *moody) StoreLogs(entries []*raft.Log) error {
	if err := m.LogStore.StoreLogs(entries); err != nil || !m.stores {
		return err
	}
	return syscall.EIO
}

func (m *moody) DeleteRange(from, to uint64) error {
	if m.keeps {
		return syscall.EIO
	}
	return m.LogStore.DeleteRange(from, to)
}

// A log that could not be deleted when a snapshot replaced it is not in the way of what comes behind that.
func TestOldLogStaysBeforeASnapshot(t *testing.T) {
	for _, end := range []uint64{4, 100} {
		m := new(moody)
		l := lead(t, storage.BackendWAL, nil, m.install)
		l.must(1, 1, 1, of(1, 2, 3))
		m.keeps = true
		l.mustInstall(2, end)
		m.keeps = false
		l.must(2, end, 2, of(2, int(end)+1, 1))
		l.must(2, end+1, 2, of(2, int(end)+2, 1))
	}
}

// What was stored although that seemed to fail does not stay behind what the next leader stores in its place.
func TestEntriesOfTwoLeaders(t *testing.T) {
	m := new(moody)
	l := lead(t, storage.BackendBolt, nil, m.install)
	l.must(1, 1, 1, of(1, 2, 3))
	m.stores = true
	l.refused(1, 4, 1, of(1, 5, 3))
	m.stores = false
	l.must(2, 4, 1, of(2, 5, 1))
	l.has(1, 1, 1, 2)
}

// What a write has left that failed counts for nothing: Raft has not seen the members in it, and the log may lose it when it is opened anew.
func TestEntriesBehindAWriteThatFailed(t *testing.T) {
	t.Run("members", func(t *testing.T) {
		m := new(moody)
		l := lead(t, storage.BackendBolt, nil, m.install)
		more := both.Clone()
		more.Servers = append(more.Servers, raft.Server{ID: "third", Address: "third"})
		sent := of(1, 2, 2)
		sent[0].Type, sent[0].Data = raft.LogConfiguration, raft.EncodeConfiguration(more)
		m.stores = true
		l.refused(1, 1, 1, sent[:1])
		m.stores = false
		l.refused(1, 2, 1, sent[1:])
		l.must(1, 1, 1, sent)
		if now := l.raft.GetConfiguration().Configuration(); len(now.Servers) != 3 {
			t.Errorf("%+v", now)
		}
	})
	t.Run("lost", func(t *testing.T) {
		fails := ""
		l := lead(t, storage.BackendWAL, func(step string) error {
			if step == fails {
				return syscall.ENOSPC
			}
			return nil
		})
		l.mustInstall(1, 4) // which leaves the log empty, so that it takes any entry

		for _, fails = range []string{"sync", "create"} { // of the entries; of the file that is begun when they are dropped
			l.refused(1, 4, 1, of(1, 5, 3))
		}
		fails = ""
		l.refused(1, 7, 1, of(1, 8, 1))
		l.must(1, 4, 1, of(1, 5, 4))
		if missing := l.without(5, 8); len(missing) > 0 {
			t.Errorf("acknowledged, and not there: %v", missing)
		}
	})
}

// A log that is compacted while a deletion is to be undone still gets what was deleted.
func TestCompactedBeforeADeletionIsUndone(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		disk := new(full)
		l := lead(t, backend, disk.reached)
		l.must(1, 1, 1, of(1, 2, 6))
		disk.now = true
		l.refused(2, 4, 1, of(2, 5, 1))
		sink, err := l.store.Snapshots.Create(1, 4, 1, both, 1, l.wire)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(sink.Close(), l.store.Logs.DeleteRange(1, 4)); err != nil {
			t.Fatal(err)
		}
		disk.now = false
		l.must(3, 7, 1, of(3, 8, 1))
		if missing := l.without(5, 8); len(missing) > 0 {
			t.Errorf("acknowledged, and not there: %v", missing)
		}
	})
}

// Where a deletion cannot be undone, as Raft has taken back a change of members with it, a server does not go on without what it has deleted.
func TestMembersThatWereNotReplaced(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		disk := new(full)
		s, err := start(t.TempDir(), backend, disk.reached)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		old := of(1, 1, 6)
		old[4].Type, old[4].Data = raft.LogConfiguration, raft.EncodeConfiguration(both)
		if err := s.Logs.StoreLogs(old); err != nil {
			t.Fatal(err)
		}
		if err := s.Logs.DeleteRange(4, 6); err != nil {
			t.Fatal(err)
		}
		disk.now = true
		var cause error
		s.Logs.Halt = func(err error) { cause = err }
		if err := s.Logs.StoreLogs(of(2, 4, 1)); err == nil || !errors.Is(cause, err) {
			t.Errorf("the write failed with %v, and the server halted with %v", err, cause)
		}
		disk.now = false
		if s.Logs.StoreLogs(of(2, 4, 1)) == nil || s.Logs.DeleteRange(3, 3) == nil {
			t.Error("the log is still writable")
		}
	})
}
