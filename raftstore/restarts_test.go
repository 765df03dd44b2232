package raftstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// Lives are those of a follower whose disk fails now and then, under many leaders who do as Raft's do, and whose answers are lost at times.
type lives struct {
	leading
	backend string
	random  *rand.Rand
	fails   atomic.Int32 // how many of a hundred steps of the disk fail
	quiet   bool         // no answer is lost
	story   []string

	log    []uint64   // the leader's, as terms by index; [0] is 0
	logs   [][]uint64 // those of leaders before
	term   uint64
	next   uint64 // is sent next
	base   uint64 // up to here the leader's log is gone
	snap   uint64 // its snapshot
	commit uint64
	acked  uint64 // up to here the follower has acknowledged what the leader has
}

// tell notes what happens, for who looks into a failure.
func (l *lives) tell(format string, args ...any) {
	l.story = append(l.story, fmt.Sprintf(format, args...))
}

func (l *lives) fatal(format string, args ...any) {
	l.t.Helper()
	for _, line := range l.story[max(0, len(l.story)-60):] {
		l.t.Log(line)
	}
	l.t.Fatalf(format, args...)
}

func (l *lives) step(string) error {
	if rand.Int32N(100) < l.fails.Load() {
		return syscall.EIO
	}
	return nil
}

// begin starts the follower, whose log is compacted to two entries behind a snapshot.
func (l *lives) begin(first bool) {
	var err error
	if l.store, err = start(l.dir, l.backend, l.step); err != nil {
		l.fatal("start: %v", err)
	}
	l.stop = l.run(first, func(c *raft.Config) { c.TrailingLogs = 2 })
}

func (l *lives) restart() {
	l.tell("restart")
	l.fails.Store(0)
	if err := l.stop(); err != nil {
		l.tell("stop: %v", err)
	}
	l.begin(false)
	l.check("after a restart")
}

// check looks for all that was acknowledged, on disk.
func (l *lives) check(when string) {
	l.t.Helper()
	covered, err := l.store.Logs.SnapshotIndex()
	if err != nil {
		l.fatal("%s: %v", when, err)
	}
	for i := covered + 1; i <= l.acked; i++ {
		var e raft.Log
		if err := l.store.Disk.GetLog(i, &e); err != nil || e.Term != l.log[i] {
			l.fatal("%s: entry %d of term %d was acknowledged, and is of term %d: %v", when, i, l.log[i], e.Term, err)
		}
	}
}

// elect begins a term, whose leader has all that is committed and more or less of what others had.
func (l *lives) elect() {
	old := l.log
	l.logs = append(l.logs, old)
	able := slices.DeleteFunc(slices.Clone(l.logs), func(log []uint64) bool {
		return uint64(len(log)) <= l.commit || !slices.Equal(log[:l.commit+1], old[:l.commit+1])
	})
	from := able[l.random.IntN(len(able))]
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
	l.tell("term %d: log %v, committed %d, gone to %d, snapshot %d", l.term, l.log[1:], l.commit, l.base, l.snap)
}

// write gives the leader entries, some of which others have, too, and now and then a snapshot.
func (l *lives) write() {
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
		l.tell("the leader's snapshot has %d, its log is gone to %d", l.snap, l.base)
	}
}

// replicate sends what the follower lacks, as Raft does, and tells whether it has all.
func (l *lives) replicate() bool {
	if l.ended.Swap(false) { // it has another history, and begins anew
		l.acked = 0
		l.restart()
	}
	prev := l.next - 1
	if prev != 0 && prev != l.snap && prev <= l.base || l.next <= l.base {
		ok, err := l.install(l.term, l.snap, l.log[l.snap])
		l.tell("snapshot to %d: %v %v", l.snap, ok, err)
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
			e.Type, e.Data = raft.LogConfiguration, raft.EncodeConfiguration(both)
		}
		sent = append(sent, e)
	}
	var answer raft.AppendEntriesResponse
	err := l.wire.AppendEntries("follower", "follower", &raft.AppendEntriesRequest{
		RPCHeader: head, Term: l.term, PrevLogEntry: prev, PrevLogTerm: l.log[prev], Entries: sent, LeaderCommitIndex: l.commit,
	}, &answer)
	l.tell("%d to %d, committed %d: %v, last %d, %v", prev, end, l.commit, answer.Success, answer.LastLog, err)
	switch {
	case err != nil:
		return false
	case !answer.Success:
		l.next = max(min(l.next-1, answer.LastLog+1), 1)
		return false
	}
	if len(sent) > 0 && l.log[end] == l.term { // only those count for what is committed
		l.acked = max(l.acked, end)
	}
	if l.random.IntN(8) == 0 && !l.quiet {
		l.tell("the answer is lost")
		return false
	}
	l.check("when it was acknowledged")
	l.next = max(l.next, end+1)
	return l.next == uint64(len(l.log))
}

// catchUp lets the follower get all on a disk that works.
func (l *lives) catchUp() {
	l.tell("the disk works")
	l.quiet = true
	defer func() { l.quiet = false }()
	for begun := time.Now(); !l.replicate(); {
		switch took := time.Since(begun); {
		case took > 10*time.Second:
			l.fatal("the follower stays behind")
		case took > storage.ReopenPause/2:
			time.Sleep(time.Millisecond)
		}
	}
}

// A follower whose disk fails now and then loses nothing that it has acknowledged, and catches up when the disk works, whoever leads, and whatever was
// replaced, compacted, installed or sent again meanwhile.
func TestFollowerOfManyLives(t *testing.T) {
	each(t, func(t *testing.T, backend string) {
		for seed := range uint64(25) {
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				l := &lives{backend: backend, random: rand.New(rand.NewPCG(seed, 1)), log: []uint64{0, 1}, term: 1, next: 2, commit: 1}
				l.t, l.dir = t, t.TempDir()
				l.begin(true)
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
							l.tell("the follower's snapshot: %v", err)
						}
					}
					l.write()
					if l.random.IntN(3) == 0 {
						l.fails.Store(int32(10 + l.random.IntN(60)))
						l.tell("the disk fails")
					}
					for range l.random.IntN(8) {
						l.replicate()
					}
					l.fails.Store(0)
					if l.random.IntN(3) == 0 {
						l.catchUp()
					}
				}
			})
		}
	})
}
