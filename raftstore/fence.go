package raftstore

import (
	"sync"
	"time"
)

// These durations are part of the protocol between servers, so no configuration may change them.
const (
	// readLease outlasts the 50 to 100 ms between an idle leader's AppendEntries, which therefore keep it renewed.
	readLease = 150 * time.Millisecond
	// fenceTime allows clock rates to differ by 10%.
	fenceTime = readLease + readLease/10
)

// firstTerm is the first term that can have a leader: bootstrapping uses term 1.
const firstTerm = 2

// A fence keeps a new leader from committing anything until the read leases of all earlier leaders have expired.
//
// Safety argument. A lease of term T ends readLease after a time S, where a quorum accepted requests of term T that were sent at S
// or later. A leader of a later term was elected by a quorum, so one voter is in both. That voter accepted the request before it
// voted, because afterwards it rejects term T, also across a restart. So S precedes the election, and the lease has expired
// fenceTime after the election. Until then the new leader sends only heartbeats: it commits nothing, so it acknowledges no write
// and serves no read. The argument does not depend on why the election started, on connection errors or on raft_multiplier. It
// assumes that monotonic clocks run at about the same rate.
//
// A leadership transfer needs no wait. The old leader voids its lease first, and has passed its own fence, because the request that
// checks the target's log (isCaughtUp) waits for it.
type fence struct {
	mu       sync.Mutex // guards the fields below
	term     uint64     // the latest term in which this server led
	opens    time.Time  // when replication may start in that term
	released uint64     // the latest term whose leader transferred its leadership to this server
}

// release records that the leader of a term has voided its lease.
func (f *fence) release(term uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.released = max(f.released, term)
}

// waived reports whether no lease from before a term can be running.
func (f *fence) waived(term uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return term <= firstTerm || f.released == term-1
}

// replicationDelay returns how long this server, elected in a term, must still wait. The first call starts the wait.
func (f *fence) replicationDelay(term uint64) time.Duration {
	if f.waived(term) {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if term > f.term {
		f.term, f.opens = term, time.Now().Add(fenceTime)
	}
	return time.Until(f.opens)
}
