package raftstore

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Texts that API clients see.
const (
	textTransferToSelf     = "cannot transfer leadership to itself"
	textNoPeer             = "cannot find peer"
	textNotVoter           = "%s is not a voter"
	textTransferInProgress = "leadership transfer in progress"
	textNotReady           = "leadership transfer failed: no voter caught up in time"
	textTransferTimeout    = "leadership transfer timeout"
)

// pollInterval is how often a leadership transfer or a leaving server checks its progress.
const pollInterval = time.Millisecond

// A leaderTransfer moves the leadership to another voter.
type leaderTransfer struct {
	node   *Node
	active atomic.Bool // writes are rejected while it is set
}

// StepDown transfers the leadership to the first caught-up voter, and blocks until another leader is known. It does nothing on a
// follower or a sole voter. A leader calls it before it leaves or stops, so that writes fail only during one election, some tens of
// milliseconds, instead of a heartbeat timeout.
func (n *Node) StepDown(ctx context.Context) error {
	others := n.peers.otherVoters()
	if n.raft.State() != raft.Leader || len(others) == 0 {
		return nil
	}
	if err := n.transfer.run(ctx, others); err != nil {
		return err
	}
	for {
		if _, leader := n.raft.LeaderWithID(); leader != "" && string(leader) != n.ID {
			return nil
		}
		if err := n.waitPollInterval(ctx); err != nil {
			return err
		}
	}
}

// Transfer transfers the leadership to p, or to the first caught-up voter if p is empty.
func (n *Node) Transfer(ctx context.Context, p Peer) error {
	if !n.IsLeader() {
		return state.ErrNoLeader
	}
	candidates := n.peers.otherVoters()
	if p != (Peer{}) {
		found, _, err := n.peers.find(p)
		switch {
		case err != nil:
			return err
		case found.ID == n.ID:
			return rpc.Errorf(rpc.Internal, textTransferToSelf)
		case !found.Voter:
			return rpc.Errorf(rpc.Internal, textNotVoter, found.ID)
		}
		candidates = []raft.ServerID{raft.ServerID(found.ID)}
	}
	if len(candidates) == 0 {
		return rpc.Errorf(rpc.Internal, textNoPeer)
	}
	return n.transfer.run(ctx, candidates)
}

// run makes one of the candidates start an election, and blocks until this server is no longer the leader. It rejects new writes
// and drains those in flight, so that none has an unknown outcome. Raft's own transfer is not used, because it blocks forever if
// the target is unreachable and the leadership is lost.
func (t *leaderTransfer) run(ctx context.Context, candidates []raft.ServerID) error {
	n := t.node
	ctx, cancel := context.WithTimeout(ctx, n.ElectionTimeout)
	defer cancel()
	if !t.active.CompareAndSwap(false, true) {
		return rpc.Errorf(rpc.Conflict, textTransferInProgress)
	}
	defer t.active.Store(false)
	if !n.enter() {
		return state.ErrStopped
	}
	defer n.inFlight.Done()
	term := n.raft.CurrentTerm()
	if !n.isLeaderIn(term) {
		return state.ErrNoLeader
	}
	drained := func() bool { return n.pendingWrites.Load() == 0 && n.raft.CommitIndex() == n.raft.LastIndex() }
	target, err := t.pickTarget(ctx, candidates, term, drained)
	if err != nil {
		return err
	}
	n.Log.Info("transferring leadership", "to", target, "term", term)
	n.lease.void(term)
	if err := n.trans.sendTimeoutNow(target, term); err != nil {
		return rpc.Errorf(rpc.Internal, "transfer leadership to %s: %s", target, err)
	}
	for n.isLeaderIn(term) {
		if err := n.waitPollInterval(ctx); err != nil {
			return rpc.Errorf(rpc.Internal, textTransferTimeout)
		}
	}
	return nil
}

// resign asks a caught-up voter to start an election, after a disk failure of this server, which is or was the leader in term. It
// gives up after resignTimeout.
func (t *leaderTransfer) resign(term uint64) {
	n := t.node
	if n.lead.elected.Load() != term { // Only the leader of a term can void its lease.
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, resignTimeout)
	defer cancel()
	n.lease.void(term)
	for candidates := n.peers.otherVoters(); len(candidates) > 0; {
		target, err := t.pickTarget(ctx, candidates, term, func() bool { return true })
		if err != nil {
			n.Log.Debug("failed to transfer leadership after a disk failure", "error", err)
			return
		}
		if err = n.trans.sendTimeoutNow(target, term); err == nil {
			return
		}
		n.Log.Debug("voter did not accept the leadership", "id", target, "error", err) // its disk may be failing too
		candidates = slices.DeleteFunc(slices.Clone(candidates), func(id raft.ServerID) bool { return id == target })
	}
}

const resignTimeout = 200 * time.Millisecond

// pickTarget returns the first candidate that has the whole log while drained returns true.
func (t *leaderTransfer) pickTarget(ctx context.Context, candidates []raft.ServerID, term uint64, drained func() bool) (raft.ServerID, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	found := make(chan raft.ServerID, len(candidates))
	for _, id := range candidates {
		t.node.workers.Go(func() {
			for !drained() || !t.isCaughtUp(id, term) {
				if t.node.waitPollInterval(ctx) != nil {
					return
				}
			}
			found <- id
		})
	}
	select {
	case id := <-found:
		return id, nil
	case <-ctx.Done():
		return "", rpc.Errorf(rpc.Internal, textNotReady)
	}
}

// isCaughtUp reports whether a server has this server's last log entry. It sends an empty AppendEntries.
func (t *leaderTransfer) isCaughtUp(id raft.ServerID, term uint64) bool {
	n := t.node
	index, lastTerm := n.lastEntry()
	var response raft.AppendEntriesResponse
	err := n.trans.AppendEntries(id, "", &raft.AppendEntriesRequest{RPCHeader: n.trans.header(), Term: term,
		PrevLogEntry: index, PrevLogTerm: lastTerm, LeaderCommitIndex: n.raft.CommitIndex()}, &response)
	return err == nil && response.Success
}

var errStopping = errors.New("the server is stopping")

// waitPollInterval sleeps for pollInterval. It fails if ctx is done or the node stops.
func (n *Node) waitPollInterval(ctx context.Context) error {
	t := time.NewTimer(pollInterval)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-n.ctx.Done():
		return errStopping
	}
}
