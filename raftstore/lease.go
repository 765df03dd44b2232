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
	zero   time.Time     // of until
	until  atomic.Int64  // when the lease ends, since zero
	voided atomic.Uint64 // the term in which the lease does not count

	mu      sync.Mutex // guards what follows
	term    uint64
	agreed  map[raft.ServerID]time.Time // when the newest message was sent that a voter has agreed to, in this term
	fenced  map[raft.ServerID]bool      // voters whose last heartbeat response had the extension
	proof   time.Time                   // a quorum has agreed to messages that were sent then or later
	over    uint64                      // a term in which another server has told of a later one
	changed chan struct{}               // closed at the next change; nil if nobody waits
}

func newLease(self string, length time.Duration) *lease {
	return &lease{self: raft.ServerID(self), length: length, zero: time.Now()}
}

// An exchange is a message to another server, and what came of it.
type exchange struct {
	id     raft.ServerID
	term   uint64
	sent   time.Time
	failed bool
	agrees bool
	later  bool // the other server knows a later term

	heartbeat bool
	extended  bool // the response has the extension, which only heartbeat responses carry
}

// note takes an exchange into account.
func (l *lease) note(e exchange, m *storage.Membership) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.term > l.term {
		l.term, l.agreed, l.proof = e.term, map[raft.ServerID]time.Time{}, time.Time{}
		l.fenced = map[raft.ServerID]bool{}
	}
	switch {
	case e.term < l.term:
		return
	case e.later:
		l.over = e.term
	case e.failed:
		delete(l.agreed, e.id) // it may have ended and forgotten
		delete(l.fenced, e.id)
	case e.agrees && e.sent.After(l.agreed[e.id]):
		l.agreed[e.id] = e.sent
	}
	if e.agrees && e.heartbeat {
		l.fenced[e.id] = e.extended
	}
	l.proof = l.proven(m, false)
	end := int64(0)
	if start := l.proven(m, true); !start.IsZero() {
		end = int64(start.Add(l.length).Sub(l.zero))
	}
	l.until.Store(end)
	l.wake()
}

// proven finds the newest moment after which a quorum was sent what it agreed to. It needs mu.
func (l *lease) proven(m *storage.Membership, fencedOnly bool) time.Time {
	need := m.Quorum()
	times := make([]time.Time, 0, 8)
	for _, id := range m.Voters {
		if id == l.self {
			need--
		} else if t, ok := l.agreed[id]; ok && (!fencedOnly || l.fenced[id]) {
			times = append(times, t)
		}
	}
	if need <= 0 || need > len(times) {
		return time.Time{}
	}
	slices.SortFunc(times, func(a, b time.Time) int { return b.Compare(a) })
	return times[need-1]
}

// holds tells whether the lease of a term is still running.
func (l *lease) holds(term uint64) bool {
	if l.voided.Load() == term || time.Since(l.zero) >= time.Duration(l.until.Load()) {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.term == term && l.over != term
}

// void ends the lease of a term for good: another server has been asked to stand for election, and nobody knows when it
// will.
func (l *lease) void(term uint64) { l.voided.Store(term) }

// await blocks until a quorum has agreed to messages that were sent at this moment or later. It returns false if it
// will not, the server no longer leads, or ctx is done.
func (l *lease) await(ctx context.Context, term uint64, since time.Time, leads func() bool) bool {
	for leads() {
		l.mu.Lock()
		switch {
		case l.term > term, l.over == term:
			l.mu.Unlock()
			return false
		case l.term == term && !l.proof.IsZero() && !l.proof.Before(since):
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

// lost makes those who await look whether the server still leads.
func (l *lease) lost() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wake()
}

// wake wakes who awaits. It needs mu.
func (l *lease) wake() {
	if l.changed != nil {
		close(l.changed)
		l.changed = nil
	}
}
