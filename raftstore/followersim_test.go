package raftstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// A followerSim drives a follower with random leader changes, lost responses, disk errors and restarts.
type followerSim struct {
	fakeLeader
	backend     string
	random      *rand.Rand
	failPercent atomic.Int32 // of disk operations
	faultsMu    sync.Mutex   // guards faults, which Raft's goroutines use
	faults      *rand.Rand
	lossless    bool // no response is lost
	events      []string

	log    []uint64   // the leader's log, as terms by index; log[0] is 0
	logs   [][]uint64 // the logs of earlier leaders
	term   uint64
	next   uint64 // next index to send
	base   uint64 // the leader's log is compacted up to this index
	snap   uint64 // index of the leader's snapshot
	commit uint64
	acked  uint64 // highest index of the leader's log that the follower has acknowledged
}

// logf records an event, which is printed if the test fails.
func (l *followerSim) logf(format string, args ...any) {
	l.events = append(l.events, fmt.Sprintf(format, args...))
}

func (l *followerSim) fatal(format string, args ...any) {
	l.t.Helper()
	for _, line := range l.events[max(0, len(l.events)-60):] {
		l.t.Log(line)
	}
	l.t.Fatalf(format, args...)
}

func (l *followerSim) fault(string) error {
	percent := l.failPercent.Load()
	l.faultsMu.Lock()
	defer l.faultsMu.Unlock()
	if percent > 0 && l.faults.Int32N(100) < percent {
		return syscall.EIO
	}
	return nil
}

// startFollower starts the follower with two trailing log entries.
func (l *followerSim) startFollower(first bool) {
	var err error
	if l.store, err = openStore(l.dir, l.backend, l.fault); err != nil {
		l.fatal("start: %v", err)
	}
	l.stop = l.run(first, func(c *raft.Config) { c.TrailingLogs = 2 })
}

func (l *followerSim) restart() {
	l.logf("restart")
	l.failPercent.Store(0)
	if err := l.stop(); err != nil {
		l.logf("stop: %v", err)
	}
	if l.halted.Swap(false) { // the follower has diverged, so it discards its log and resyncs
		l.acked = 0
	}
	l.startFollower(false)
	l.check("after a restart")
}

// check verifies that all acknowledged entries are on disk.
func (l *followerSim) check(when string) {
	l.t.Helper()
	covered, err := l.store.Logs.SnapshotIndex()
	if err != nil {
		l.fatal("%s: %v", when, err)
	}
	for i := covered + 1; i <= l.acked; i++ {
		var e raft.Log
		if err := l.store.Disk.GetLog(i, &e); err != nil || e.Term != l.log[i] {
			l.fatal("%s: acknowledged entry %d of term %d has term %d: %v", when, i, l.log[i], e.Term, err)
		}
	}
}

// elect starts a term whose leader has all committed entries and a random part of an earlier leader's other entries.
func (l *followerSim) elect() {
	old := l.log
	l.logs = append(l.logs, old)
	eligible := slices.DeleteFunc(slices.Clone(l.logs), func(log []uint64) bool {
		return uint64(len(log)) <= l.commit || !slices.Equal(log[:l.commit+1], old[:l.commit+1])
	})
	from := eligible[l.random.IntN(len(eligible))]
	l.log = slices.Clone(from[:l.commit+1+uint64(l.random.IntN(len(from)-int(l.commit)))])
	same := uint64(0)
	for same+1 < uint64(min(len(old), len(l.log))) && old[same+1] == l.log[same+1] {
		same++
	}
	l.acked = min(l.acked, same)
	l.term++
	l.next = uint64(len(l.log))
	l.log = append(l.log, l.term)
	l.base, l.snap = min(l.base, l.commit), min(l.snap, l.commit)
	l.logf("term %d: log %v, committed %d, compacted to %d, snapshot %d", l.term, l.log[1:], l.commit, l.base, l.snap)
}

// write appends entries on the leader, and sometimes commits them or takes a snapshot.
func (l *followerSim) write() {
	for range 1 + l.random.IntN(3) {
		l.log = append(l.log, l.term)
	}
	last := uint64(len(l.log) - 1)
	if l.random.IntN(2) == 0 {
		if l.commit = max(l.commit, last-uint64(l.random.IntN(2))); l.log[l.commit] != l.term {
			l.commit = last
		}
	}
	if l.random.IntN(6) == 0 && l.commit > 1 {
		l.snap = l.commit
		l.base = max(l.base, l.snap-min(l.snap, uint64(l.random.IntN(4))))
		l.logf("leader snapshot at %d, log compacted to %d", l.snap, l.base)
	}
}

// replicate sends one RPC as Raft would, and reports whether the follower has caught up.
func (l *followerSim) replicate() bool {
	if l.halted.Load() {
		l.restart()
	}
	prev := l.next - 1
	if prev != 0 && prev != l.snap && prev <= l.base || l.next <= l.base {
		ok, err := l.install(l.term, l.snap, l.log[l.snap])
		l.logf("snapshot to %d: %v %v", l.snap, ok, err)
		if ok && err == nil {
			l.next = l.snap + 1
			l.check("after a snapshot")
		}
		return false
	}
	end := min(uint64(len(l.log)-1), prev+1+uint64(l.random.IntN(4)))
	var sent []*raft.Log
	for i := l.next; i <= end; i++ {
		e := &raft.Log{Index: i, Term: l.log[i], Data: []byte{byte(l.log[i])}}
		if i == 1 {
			e.Type, e.Data = raft.LogConfiguration, raft.EncodeConfiguration(twoServers)
		}
		sent = append(sent, e)
	}
	var response raft.AppendEntriesResponse
	err := l.trans.AppendEntries("follower", "follower", &raft.AppendEntriesRequest{
		RPCHeader: leaderHeader, Term: l.term, PrevLogEntry: prev, PrevLogTerm: l.log[prev], Entries: sent, LeaderCommitIndex: l.commit,
	}, &response)
	l.logf("%d to %d, committed %d: %v, last %d, %v", prev, end, l.commit, response.Success, response.LastLog, err)
	switch {
	case err != nil:
		return false
	case !response.Success:
		l.next = max(min(l.next-1, response.LastLog+1), 1)
		return false
	}
	if len(sent) > 0 && l.log[end] == l.term { // only entries of the current term count towards a commit
		l.acked = max(l.acked, end)
	}
	if l.random.IntN(8) == 0 && !l.lossless {
		l.logf("the response is lost")
		return false
	}
	l.check("when it was acknowledged")
	l.next = max(l.next, end+1)
	return l.next == uint64(len(l.log))
}

// catchUp replicates without faults until the follower has caught up.
func (l *followerSim) catchUp() {
	l.logf("the disk works")
	l.lossless = true
	defer func() { l.lossless = false }()
	for start := time.Now(); !l.replicate(); {
		switch took := time.Since(start); {
		case took > 10*time.Second:
			l.fatal("the follower did not catch up")
		case took > storage.ReopenPause/2:
			time.Sleep(time.Millisecond)
		}
	}
}

// A follower with intermittent disk errors loses no acknowledged entry and catches up once the disk works, across leader changes,
// truncations, compactions, snapshots and retransmissions.
func TestFollowerWithRandomFaults(t *testing.T) {
	tier.Slow(t)
	forEachBackend(t, func(t *testing.T, backend string) {
		for seed := range uint64(25) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				l := &followerSim{backend: backend, random: rand.New(rand.NewPCG(seed, 1)), log: []uint64{0, 1}, term: 1, next: 2, commit: 1}
				l.t, l.dir = t, t.TempDir()
				l.faults = rand.New(rand.NewPCG(seed, 2))
				l.startFollower(true)
				defer func() {
					if err := l.stop(); err != nil {
						t.Log(err)
					}
				}()
				for range 25 {
					switch l.random.IntN(8) {
					case 0, 1:
						l.elect()
					case 2:
						l.restart()
					case 3:
						if err := l.raft.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
							l.logf("the follower's snapshot: %v", err)
						}
					}
					l.write()
					if l.random.IntN(3) == 0 {
						l.failPercent.Store(int32(10 + l.random.IntN(60)))
						l.logf("the disk fails")
					}
					for range l.random.IntN(8) {
						l.replicate()
					}
					l.failPercent.Store(0)
					if l.random.IntN(3) == 0 {
						l.catchUp()
					}
				}
			})
		}
	})
}

// A diverged follower discards its log at any restart, also at one that the leader's next request does not precede.
func TestDivergedFollowerResyncsAfterAnyRestart(t *testing.T) {
	forEachBackend(t, func(t *testing.T, backend string) {
		l := &followerSim{backend: backend, random: rand.New(rand.NewPCG(1, 1)), log: []uint64{0, 1, 1, 1, 1}, term: 1, next: 2, commit: 1}
		l.t, l.dir = t, t.TempDir()
		l.startFollower(true)
		defer func() {
			if err := l.stop(); err != nil {
				t.Log(err)
			}
		}()
		l.catchUp()

		// A new leader replaces the entries from index 3, and compacts its log before it sends them.
		l.log, l.term = []uint64{0, 1, 1, 2}, 2
		l.acked, l.next = 2, 3
		l.commit, l.snap, l.base = 3, 3, 3
		l.replicate()
		if !l.halted.Load() {
			l.fatal("the follower did not halt")
		}

		l.restart()
		l.write()
		l.catchUp()
		if last := uint64(len(l.log) - 1); l.acked != last {
			l.fatal("the follower acknowledged %d of %d entries", l.acked, last)
		}
	})
}
