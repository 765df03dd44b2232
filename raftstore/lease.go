package raftstore

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// A lease lets the leader serve default reads without a round trip: while it holds, no other leader has committed
// anything (see fence for the argument). It runs from when the requests that a quorum accepted were sent. A response
// that was delayed by a paused process or a partition says nothing about the present, so Raft's own leader lease, which
// runs from when responses arrive, is not safe for reads.
type lease struct {
	self   raft.ServerID
	length time.Duration
	epoch  time.Time     // origin of until
	until  atomic.Int64  // end of the lease, in nanoseconds since epoch
	voided atomic.Uint64 // the term whose lease is void

	mu          sync.Mutex // guards the fields below
	term        uint64
	acked       map[raft.ServerID]time.Time // send time of the latest request that each voter accepted in this term
	confirmedAt time.Time                   // a quorum has accepted requests sent at this time or later
	deposedIn   uint64                      // a term in which another server reported a later one
	changed     chan struct{}               // closed at the next change; nil without waiters
}

func newLease(self string, length time.Duration) *lease {
	return &lease{self: raft.ServerID(self), length: length, epoch: time.Now()}
}

// An appendResult is the outcome of one AppendEntries RPC.
type appendResult struct {
	id        raft.ServerID
	term      uint64
	sent      time.Time
	failed    bool
	accepted  bool
	newerTerm bool // the follower is in a later term
}

// record updates the lease with the outcome of an RPC.
func (l *lease) record(r appendResult, m *storage.Membership) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.term > l.term {
		l.term, l.acked, l.confirmedAt = r.term, map[raft.ServerID]time.Time{}, time.Time{}
	}
	switch {
	case r.term < l.term:
		return
	case r.newerTerm:
		l.deposedIn = r.term
	case r.failed:
		delete(l.acked, r.id) // the voter may have restarted and lost its leader
	case r.accepted && r.sent.After(l.acked[r.id]):
		l.acked[r.id] = r.sent
	}
	l.confirmedAt = l.quorumTime(m)
	end := int64(0)
	if start := l.confirmedAt; !start.IsZero() {
		end = int64(start.Add(l.length).Sub(l.epoch))
	}
	l.until.Store(end)
	l.wake()
}

// quorumTime returns the latest time such that a quorum accepted requests sent then or later, or the zero time. The caller holds
// mu.
func (l *lease) quorumTime(m *storage.Membership) time.Time {
	need := m.Quorum()
	times := make([]time.Time, 0, 8)
	for _, id := range m.Voters {
		if id == l.self {
			need--
		} else if t, ok := l.acked[id]; ok {
			times = append(times, t)
		}
	}
	if need <= 0 || need > len(times) {
		return time.Time{}
	}
	slices.SortFunc(times, func(a, b time.Time) int { return b.Compare(a) })
	return times[need-1]
}

// confirmed returns the latest time at which a quorum is known to have followed this server, or the zero time.
func (l *lease) confirmed() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.confirmedAt
}

// holds reports whether the lease of a term is still valid.
func (l *lease) holds(term uint64) bool {
	if l.voided.Load() == term || time.Since(l.epoch) >= time.Duration(l.until.Load()) {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.term == term && l.deposedIn != term
}

// void permanently ends the lease of a term. After a TimeoutNow is sent, its target may start an election at any time.
func (l *lease) void(term uint64) { l.voided.Store(term) }

// await blocks until a quorum has accepted requests sent at since or later. It returns false if the term is over, this server is no
// longer the leader, or ctx is done.
func (l *lease) await(ctx context.Context, term uint64, since time.Time, isLeader func() bool) bool {
	for isLeader() {
		l.mu.Lock()
		switch {
		case l.term > term, l.deposedIn == term:
			l.mu.Unlock()
			return false
		case l.term == term && !l.confirmedAt.IsZero() && !l.confirmedAt.Before(since):
			l.mu.Unlock()
			return true
		}
		if l.changed == nil {
			l.changed = make(chan struct{})
		}
		changed := l.changed
		l.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// leadershipLost wakes callers of await, so that they check the leadership again.
func (l *lease) leadershipLost() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake()
}

// wake wakes callers of await. The caller holds mu.
func (l *lease) wake() {
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}
