package raftstore

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	catchUpSilence  = 30 * time.Second // without any response, after which a follower counts as dead
	catchUpMaxPause = 10 * time.Minute // without progress, as while a follower loads a snapshot
	minLoadRate     = 25 << 10         // bytes per second; extends catchUpMaxPause for a large snapshot
)

// Reasons for abandoning a catch-up.
var (
	errFollowerSilent   = errors.New("the follower stopped responding")
	errFollowerStuck    = errors.New("the follower responds but makes no progress; check its disk")
	errFollowerMoved    = errors.New("the follower's address changed")
	errSnapshotOutdated = errors.New("the Raft log no longer continues the snapshot")
	errSnapshotReplaced = errors.New("another snapshot transfer to the follower has started")
)

// A catchUp tracks a follower from the start of a snapshot transfer until it has all committed entries.
type catchUp struct {
	id              raft.ServerID
	term            uint64 // of the leader
	index, logTerm  uint64 // the follower's last entry, or the snapshot's during the transfer
	address         string // of the transfer; "" afterwards
	heard, advanced time.Time
	timeout         time.Duration           // since advanced
	cancel          context.CancelCauseFunc // aborts the transfer
}

// failure returns why the catch-up cannot finish, or nil. first is the log's first index, and address the follower's current one.
func (c *catchUp) failure(first uint64, address string) error {
	switch {
	case first > c.index+1:
		return errSnapshotOutdated
	case c.address != "" && address != "" && address != c.address:
		return errFollowerMoved
	case time.Since(c.heard) > catchUpSilence:
		return errFollowerSilent
	case time.Since(c.advanced) > c.timeout:
		return errFollowerStuck
	}
	return nil
}

// catchUps holds at most one catchUp per follower.
type catchUps struct {
	node *Node

	mu   sync.Mutex // guards byID and its values
	byID map[raft.ServerID]*catchUp
}

// begin records the start of a snapshot transfer. The context ends if the catch-up does.
func (s *catchUps) begin(id raft.ServerID, args *raft.InstallSnapshotRequest) (context.Context, *catchUp) {
	ctx, cancel := context.WithCancelCause(s.node.ctx)
	c := &catchUp{
		id: id, term: args.Term, index: args.LastLogIndex, logTerm: args.LastLogTerm, address: s.node.peers.address(id, ""), cancel: cancel,
		heard: time.Now(), advanced: time.Now(), timeout: max(catchUpMaxPause, time.Duration(args.Size/minLoadRate)*time.Second),
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if other := s.byID[id]; other != nil {
		if other.term > c.term {
			cancel(errSnapshotReplaced)
			return ctx, c
		}
		other.cancel(errSnapshotReplaced)
	}
	s.byID[id] = c
	return ctx, c
}

// sent records that a part of the snapshot was sent.
func (s *catchUps) sent(c *catchUp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.heard, c.advanced = time.Now(), time.Now()
}

// endTransfer records the result of a snapshot transfer. After a failure, Raft starts again with its latest snapshot.
func (s *catchUps) endTransfer(c *catchUp, installed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.cancel(nil)
	c.heard, c.advanced, c.timeout, c.address = time.Now(), time.Now(), catchUpMaxPause, ""
	if !installed && s.byID[c.id] == c {
		delete(s.byID, c.id)
	}
}

// observe records the result of an AppendEntries RPC.
func (s *catchUps) observe(id raft.ServerID, args *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.byID[id]
	if c == nil || c.term != args.Term || err != nil {
		return
	}
	c.heard = time.Now()
	if !response.Success || isHeartbeat(args) {
		return
	}
	if n := len(args.Entries); n > 0 {
		c.index, c.logTerm, c.advanced = args.Entries[n-1].Index, args.Entries[n-1].Term, c.heard
	}
	if c.index >= s.node.raft.CommitIndex() {
		c.cancel(nil)
		delete(s.byID, id)
	}
}

// expire abandons the catch-ups that cannot finish, and reports whether any remain. first is the log's first index.
func (s *catchUps) expire(first uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, c := range s.byID {
		if err := c.failure(first, s.node.peers.address(id, "")); err != nil {
			if s.leads(c) {
				s.node.Log.Warn("stopped retaining the Raft log for a follower, which may need another snapshot", "follower", id, "reason", err)
			}
			c.cancel(err)
			delete(s.byID, id)
		}
	}
	return len(s.byID) > 0
}

// current returns copies of the catch-ups of the term that this server leads.
func (s *catchUps) current() (list []catchUp) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.byID {
		if s.leads(c) {
			list = append(list, *c)
		}
	}
	return list
}

func (s *catchUps) leads(c *catchUp) bool {
	return s.node.raft.State() == raft.Leader && s.node.raft.CurrentTerm() == c.term
}
