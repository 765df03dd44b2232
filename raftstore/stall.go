package raftstore

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/raftstore/storage"
)

// checksPerTimeout is how often the disk and the server's progress are checked within one disk timeout.
const checksPerTimeout = 5

// idleAppendInterval is the longest time that a leader lets pass between a response and its next AppendEntries.
const idleAppendInterval = 100 * time.Millisecond

// A stallDetector notices that this server does not keep up with the cluster's writes. Leader contact does not show that: heartbeats
// need no disk and carry no commit index. A server has stalled if one of these has lasted for the disk timeout:
//
//   - It hears a leader, and has not applied what was committed at the start of that time.
//   - A write of the log, the term or the vote is pending.
//   - It has committed entries and applies none.
//
// A sole voter never stalls, because no write commits without it.
//
// It also notices that this server cannot commit writes: its own disk hangs, or it is the leader and has committed none of its pending
// entries for the disk timeout. Writes in flight then end with an unknown outcome, and new ones are refused.
type stallDetector struct {
	node *Node

	fresh   freshness
	offered atomic.Bool                 // the last AppendEntries had entries
	heard   atomic.Pointer[heardLeader] // the last heartbeat, acknowledged or not
	changes storage.Progress            // counts the starts and ends of stalls

	serving    period // ends when this server stalls
	committing period // ends when this server cannot commit writes

	lastAppend commitPoint // the highest commit index and the last arrival; only transport.serve uses it

	// Only check and checkCommits use these.
	lagging               bool
	applying, replicating stage
}

// A heardLeader is the sender and the arrival time of a heartbeat.
type heardLeader struct {
	id    string
	at    time.Time
	since time.Time // when the heartbeats of this leader began, or resumed after the disk timeout
}

// A stage follows the index that one step of replication has reached.
type stage struct {
	index uint64
	idle  int // consecutive checks with pending work and no progress; unlike a duration, this ignores a pause of the process
}

// record notes the result of one check.
func (s *stage) record(index uint64, pending bool) {
	s.idle++
	if index != s.index || !pending {
		s.index, s.idle = index, 0
	}
}

// isStuck reports whether the stage has had pending work and made no progress for the disk timeout.
func (s *stage) isStuck() bool { return s.idle > checksPerTimeout }

// observe records an AppendEntries request.
func (d *stallDetector) observe(args *raft.AppendEntriesRequest, currentTerm uint64) {
	now := time.Now()
	switch {
	case args.Term < currentTerm: // from a deposed leader
	case isHeartbeat(args):
		heard := heardLeader{string(args.ID), now, now}
		if last := d.heard.Load(); last != nil && last.id == heard.id && now.Sub(last.at) < d.node.diskTimeout {
			heard.since = last.since
		}
		d.heard.Store(&heard)
	default:
		// A slow link or a pause may have delayed the request, but the leader sent it after the previous one had arrived.
		sent := d.lastAppend.at.Add(min(idleAppendInterval, now.Sub(d.lastAppend.at)))
		d.lastAppend = commitPoint{max(d.lastAppend.index, args.LeaderCommitIndex), now} // a new leader may know a lower index
		d.offered.Store(len(args.Entries) > 0)
		d.confirm(commitPoint{d.lastAppend.index, sent})
	}
}

// confirm records what the leader had committed at a time. That proves nothing while this server fails to store entries, because
// the commit index may not advance without it.
func (d *stallDetector) confirm(point commitPoint) {
	n := d.node
	if d.offered.Load() && n.store.Disk.LastFailure() != nil {
		return
	}
	applied := n.applied.Index()
	d.fresh.record(point, func(index uint64) bool { return index <= applied || n.store.Observer.LastFSMIndex(index) <= applied })
}

// currentAt returns when the applied state last had every committed write, or when this server started.
func (d *stallDetector) currentAt() time.Time {
	if at := d.fresh.currentAt(d.node.applied.Index()); at.After(d.node.started) {
		return at
	}
	return d.node.started
}

// isLagging reports whether this server is behind a leader that it hears. An outage does not start that, but does not end it either.
// Nor does the leader's backoff after this server's restart start it.
func (d *stallDetector) isLagging() bool {
	timeout, heard := d.node.diskTimeout, d.heard.Load()
	if d.lagging { // a lower threshold, so that the state does not flap
		return time.Since(d.currentAt()) > timeout/2
	}
	return heard != nil && d.node.reads.replayed.Load() && min(heard.at.Sub(d.currentAt()), heard.at.Sub(heard.since)) > timeout
}

// check updates the stall state, and reports whether it changed. One goroutine calls it, checksPerTimeout times per disk timeout.
func (d *stallDetector) check() (changed bool) {
	n := d.node
	if n.IsLeader() {
		at := n.lease.confirmed()
		if n.peers.isSoleVoter() {
			at = time.Now()
		}
		d.confirm(commitPoint{n.raft.CommitIndex(), at})
	}
	applied := n.applied.Index()
	d.applying.record(applied, applied < n.store.Observer.LastFSMIndex(n.raft.CommitIndex()))
	d.lagging = d.isLagging() && !n.IsLeader()
	stalled := (d.lagging || n.store.Disk.Stalled.Load() || d.applying.isStuck()) && !n.peers.isSoleVoter()
	if stalled == d.stalled() {
		return false
	}
	d.serving.set(!stalled)
	d.changes.Set(d.changes.Index() + 1)
	return true
}

// checkCommits updates committing, and reports whether it changed. It is called like check. A leader accepts writes again only once
// the abandoned ones are committed, so that its reads include them.
func (d *stallDetector) checkCommits() (changed bool) {
	n := d.node
	wasBlocked, commit := d.committing.ended(), n.raft.CommitIndex()
	pending := n.raft.State() == raft.Leader && commit < n.raft.LastIndex()
	d.replicating.record(commit, pending)
	blocked := (n.store.Disk.Stalled.Load() || d.replicating.isStuck() || (wasBlocked && pending)) && !n.peers.isSoleVoter()
	d.committing.set(!blocked)
	return blocked != wasBlocked
}

// awaitIndex blocks until this server has applied the log up to an index. It fails with state.ErrStalled instead of waiting during
// a stall.
func (n *Node) awaitIndex(ctx context.Context, index uint64) error {
	for {
		reached, changed := n.applied.Poll(index)
		if reached {
			return nil
		}
		select {
		case <-changed:
		case <-n.stall.serving.context().Done():
			return state.ErrStalled
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (d *stallDetector) stalled() bool { return d.serving.ended() }

// HeardLeader returns the ID of the server that last sent a heartbeat, or "". See Status.HearsLeader.
func (n *Node) HeardLeader() string {
	if heard := n.stall.heard.Load(); heard != nil {
		return heard.id
	}
	return ""
}
