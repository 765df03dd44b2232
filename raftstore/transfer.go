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
	textToItself   = "cannot transfer leadership to itself"
	textNobody     = "cannot find peer"
	textNoVote     = "%s is not a voter"
	textUnderWay   = "leadership transfer in progress"
	textNotReady   = "leadership transfer failed: no voter caught up in time"
	textNotElected = "leadership transfer timeout"
)

// handingPause is how often the log of who takes over is looked at, and what has come of it.
const handingPause = time.Millisecond

// A leaderTransfer moves the leadership to another voter.
type leaderTransfer struct {
	node   *Node
	active atomic.Bool // writes are rejected while it is set
}

// Handover hands the leadership to whichever voter first has the whole log, and blocks until another server is known to
// lead. It does nothing if this server does not lead, or if nobody else has a vote. A leader calls it before it leaves or
// stops: writes are refused for as long as an election takes, some ten milliseconds, and not for a heartbeat time-out.
func (n *Node) Handover(ctx context.Context) error {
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
		if err := n.pause(ctx); err != nil {
			return err
		}
	}
}

// Transfer hands the leadership to a server, or to whichever is ready if p names none.
func (n *Node) Transfer(ctx context.Context, p Peer) error {
	if !n.Leads() {
		return state.ErrNoLeader
	}
	to := n.peers.otherVoters()
	if p != (Peer{}) {
		found, _, err := n.peers.find(p)
		switch {
		case err != nil:
			return err
		case found.ID == n.ID:
			return rpc.Errorf(rpc.Internal, textToItself)
		case !found.Voter:
			return rpc.Errorf(rpc.Internal, textNoVote, found.ID)
		}
		to = []raft.ServerID{raft.ServerID(found.ID)}
	}
	if len(to) == 0 {
		return rpc.Errorf(rpc.Internal, textNobody)
	}
	return n.transfer.run(ctx, to)
}

// run makes one of these servers stand for election and blocks until this server no longer leads. Writes are refused
// meanwhile, and those under way are let finish first, so that none is left uncertain. Raft could do it, but whoever
// waits for its transfer to a server that is out of reach waits for ever if the leadership is lost.
func (t *leaderTransfer) run(ctx context.Context, to []raft.ServerID) error {
	n := t.node
	ctx, cancel := context.WithTimeout(ctx, n.ElectionTimeout)
	defer cancel()
	if !t.active.CompareAndSwap(false, true) {
		return rpc.Errorf(rpc.Conflict, textUnderWay)
	}
	defer t.active.Store(false)
	if !n.enter() {
		return state.ErrStopped
	}
	defer n.asks.Done()
	term := n.raft.CurrentTerm()
	if !n.leadsIn(term) {
		return state.ErrNoLeader
	}
	settled := func() bool { return n.writing.Load() == 0 && n.raft.CommitIndex() == n.raft.LastIndex() }
	heir, err := t.pickTarget(ctx, to, term, settled)
	if err != nil {
		return err
	}
	n.Log.Info("transferring leadership", "to", heir, "term", term)
	n.lease.void(term)
	if err := n.trans.askToStand(heir, term); err != nil {
		return rpc.Errorf(rpc.Internal, "transfer leadership to %s: %s", heir, err)
	}
	for n.leadsIn(term) {
		if err := n.pause(ctx); err != nil {
			return rpc.Errorf(rpc.Internal, textNotElected)
		}
	}
	return nil
}

// resign asks whichever voter has the whole log to stand for election, if one is soon found, when this server, which
// leads or has led in this term, has no disk to lead with.
func (t *leaderTransfer) resign(term uint64) {
	n := t.node
	if n.lead.elected.Load() != term { // Only the leader of a term can void its lease.
		return
	}
	ctx, cancel := context.WithTimeout(n.ctx, resignTime)
	defer cancel()
	n.lease.void(term)
	for candidates := n.peers.otherVoters(); len(candidates) > 0; {
		target, err := t.pickTarget(ctx, candidates, term, func() bool { return true })
		if err != nil {
			n.Log.Debug("failed to transfer leadership after a disk failure", "error", err)
			return
		}
		if err = n.trans.askToStand(target, term); err == nil {
			return
		}
		n.Log.Debug("voter did not accept the leadership", "id", target, "error", err) // its disk may be failing too
		candidates = slices.DeleteFunc(slices.Clone(candidates), func(id raft.ServerID) bool { return id == target })
	}
}

const resignTime = 200 * time.Millisecond

// pickTarget finds the first of these servers that has all of the log, once that is settled.
func (t *leaderTransfer) pickTarget(ctx context.Context, of []raft.ServerID, term uint64, settled func() bool) (raft.ServerID, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	found := make(chan raft.ServerID, len(of))
	for _, id := range of {
		t.node.done.Go(func() {
			for !settled() || !t.hasAll(id, term) {
				if t.node.pause(ctx) != nil {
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

// hasAll asks a server whether its log is as long as this one's.
func (t *leaderTransfer) hasAll(id raft.ServerID, term uint64) bool {
	n := t.node
	index, lastTerm := n.lastEntry()
	var answer raft.AppendEntriesResponse
	err := n.trans.AppendEntries(id, "", &raft.AppendEntriesRequest{RPCHeader: n.trans.header(), Term: term,
		PrevLogEntry: index, PrevLogTerm: lastTerm, LeaderCommitIndex: n.raft.CommitIndex()}, &answer)
	return err == nil && answer.Success
}

var errStopping = errors.New("the server is stopping")

// pause waits for a moment.
func (n *Node) pause(ctx context.Context) error {
	t := time.NewTimer(handingPause)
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
