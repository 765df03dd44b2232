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

// A stallDetector notices that this server no longer applies the cluster's writes. Leader contact does not show that: heartbeats
// need no disk and carry no commit index. A server has stalled if one of these has lasted for the disk timeout:
//
//   - A write of the log, the term or the vote is pending.
//   - It hears heartbeats and stores nothing, although it lacks committed entries, fails to write the entries that it gets, or
//     gets no AppendEntries. Even an idle leader sends one every 100 ms, unless the last one is unanswered or has failed.
//   - It has committed entries and applies none.
//
// Any progress counts, however slow. A sole voter never stalls, because no write commits without it.
//
// It also notices that this server cannot commit writes: its own disk hangs, or it is the leader and has committed none of its pending
// entries for the disk timeout. Writes in flight then end with an unknown outcome, and new ones are refused.
type stallDetector struct {
	node *Node

	requests     atomic.Uint64               // counts AppendEntries other than heartbeats
	leaderCommit atomic.Uint64               // commit index in the last of them
	offered      atomic.Bool                 // the last of them had entries
	heard        atomic.Pointer[heardLeader] // the last heartbeat, acknowledged or not
	returned     atomic.Uint64               // 1 + requests when heartbeats resumed after a long silence; 0 once caught up
	current      atomic.Pointer[time.Time]   // the start of the last read barrier that passed on this server as a follower

	since   atomic.Pointer[time.Time] // when the progress stopped; nil unless stalled
	changes storage.Progress          // counts the starts and ends of stalls

	serving    period // ends when this server stalls
	committing period // ends when this server cannot commit writes

	// Only check and checkCommits use these.
	seenRequests                   uint64
	storing, applying, replicating stage
}

// A heardLeader is the sender and the arrival time of a heartbeat.
type heardLeader struct {
	id string
	at time.Time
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
	switch {
	case args.Term < currentTerm: // from a deposed leader
	case isHeartbeat(args):
		if !d.heardWithin(d.node.diskTimeout) {
			d.returned.Store(1 + d.requests.Load())
		}
		d.heard.Store(&heardLeader{string(args.ID), time.Now()})
	default:
		d.leaderCommit.Store(args.LeaderCommitIndex)
		d.requests.Add(1)
		d.offered.Store(len(args.Entries) > 0)
	}
}

// check updates the stall state, and reports whether it changed. One goroutine calls it, checksPerTimeout times per disk timeout.
func (d *stallDetector) check() (changed bool) {
	n := d.node
	if returned := d.returned.Load(); !d.returning() {
		d.returned.CompareAndSwap(returned, 0)
	}
	requests, stored, applied := d.requests.Load(), n.raft.LastIndex(), n.applied.Index()
	failing := d.offered.Load() && n.store.Disk.LastFailure() != nil // without this server, the commit index may not advance
	missing := requests == d.seenRequests || stored < d.leaderCommit.Load() || failing
	d.seenRequests = requests
	// An outage is no stall, but does not end one either. Nor is the leader's backoff after this server's restart.
	expected := (d.heardWithin(n.HeartbeatTimeout/3) && n.reads.replayed.Load()) || d.storing.isStuck()
	d.storing.record(stored, missing && expected)
	d.applying.record(applied, applied < n.store.Observer.LastFSMIndex(n.raft.CommitIndex()))
	stalled := (n.store.Disk.Stalled.Load() || d.storing.isStuck() || d.applying.isStuck()) && !n.peers.isSoleVoter()
	if stalled == d.stalled() {
		return false
	}
	var since *time.Time
	if stalled {
		since = new(time.Now().Add(-n.diskTimeout - n.diskTimeout/checksPerTimeout))
	}
	d.since.Store(since)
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

func (d *stallDetector) stalled() bool { return d.since.Load() != nil }

// returning reports whether heartbeats have resumed after a long silence, and this server has not caught up since.
func (d *stallDetector) returning() bool {
	returned := d.returned.Load()
	replicated := d.requests.Load() >= returned && d.node.raft.AppliedIndex() >= d.leaderCommit.Load()
	return returned != 0 && !replicated && !d.wasCurrentWithin(d.node.diskTimeout)
}

// HeardLeader returns the ID of the server that last sent a heartbeat, or "". See Status.HearsLeader.
func (n *Node) HeardLeader() string {
	if heard := n.stall.heard.Load(); heard != nil {
		return heard.id
	}
	return ""
}

// heardWithin reports whether a heartbeat has arrived within a period. A leader sends at least five per heartbeat timeout, or at
// least one if they fail.
func (d *stallDetector) heardWithin(period time.Duration) bool {
	heard := d.heard.Load()
	return heard != nil && time.Since(heard.at) < period
}

// wasCurrentWithin reports whether a read barrier has shown within a period that this server had applied all committed entries.
func (d *stallDetector) wasCurrentWithin(period time.Duration) bool {
	current := d.current.Load()
	return current != nil && time.Since(*current) < period
}

// stalledFor returns the time since a stalled server last made progress, or 0.
func (n *Node) stalledFor() time.Duration {
	if since := n.stall.since.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}
