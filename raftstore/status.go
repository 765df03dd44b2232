package raftstore

import (
	"cmp"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
)

// A Phase says whether a server keeps up with the cluster's writes.
type Phase uint8

const (
	// Following means that no fault of this server is known. It may be the leader, or lack one.
	Following Phase = iota
	// Returning means that the server hears a leader again after a long silence, and has not caught up yet.
	Returning
	// Stalled means that the other servers may commit writes that this one does not apply in time. See stallDetector.
	Stalled
)

// Status is what a server knows about its own replica at one instant. Only Decide and status reports read its fields.
type Status struct {
	Phase Phase
	// Replayed means that the server has applied everything that was committed before it started. It starts from its latest snapshot,
	// and only a leader can tell it which later entries are committed. It can stall before that, so this is not a Phase.
	Replayed bool
	// Leading is Node.IsLeader.
	Leading bool
	// KnownLeader means that Raft knows a leader, and that this server has not stalled.
	KnownLeader bool
	// HearsLeader means that another server has recently sent heartbeats. It stays accurate while Raft waits for the disk.
	HearsLeader bool
	// LeaderDegraded means that a quorum of healthy voters, including this one, finds the leader slow or unreachable. See peerMonitor.
	LeaderDegraded bool
	// Silence is the time since the last contact with a leader, or since the server started.
	Silence time.Duration
	// Age is how long ago the applied state last had every committed write. It is at least Silence.
	Age time.Duration
}

// Status returns this server's status. It neither blocks nor changes anything.
func (n *Node) Status() Status {
	s := Status{Replayed: n.reads.replayed.Load(), Leading: n.IsLeader()}
	stalled := n.stall.stalled()
	if s.Leading && !stalled {
		s.KnownLeader = true
		return s
	}
	now, current, heard := time.Now(), n.stall.currentAt(), n.stall.heard.Load()
	if !stalled || n.raft.State() != raft.Leader {
		s.Silence = now.Sub(cmp.Or(n.lastContact(), n.started))
	}
	s.Age = max(s.Silence, now.Sub(current))
	s.HearsLeader = heard != nil && now.Sub(heard.at) < n.HeartbeatTimeout // a leader sends at least one in that time
	s.KnownLeader = !stalled && n.raft.Leader() != ""
	s.LeaderDegraded = n.monitor.leaderDegraded()
	switch {
	case stalled:
		s.Phase, s.Age = Stalled, max(s.Age, n.store.Disk.Pending())
	case s.HearsLeader && heard.since.Sub(current) > n.diskTimeout: // the leader's backoff can delay replication by seconds
		s.Phase = Returning
	}
	return s
}

// Meta describes a stale read that is served in this status.
func (s Status) Meta() state.ReadMeta {
	return state.ReadMeta{KnownLeader: s.KnownLeader, LastContact: s.Age}
}

// Refusal returns the error for a request that Decide refuses.
func (s Status) Refusal() error {
	if s.Phase == Stalled {
		return state.ErrStalled
	}
	return state.ErrNoLeader
}
