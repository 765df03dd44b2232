package raftstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/raftstore/storage"
)

// AddVoter gives a server a vote, and makes it a member at this address if it is none. Like all changes of the members it
// is for the leader, blocks until the change is committed, and fails if the members have changed meanwhile. A deadline of
// ctx bounds the wait for changes that are under way already.
func (n *Node) AddVoter(ctx context.Context, id, address string) error {
	return n.peers.change(ctx, id, func(have raft.Server, member bool, index uint64, wait time.Duration) raft.Future {
		if member && have.Suffrage == raft.Voter && string(have.Address) == address {
			return nil
		}
		return n.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(address), index, wait)
	})
}

// MoveVoter changes a voter's address. A voter that may be a clone is demoted first (see cloneGuard), and autopilot
// promotes it again once it has caught up.
func (n *Node) MoveVoter(ctx context.Context, id, address string) error {
	term := n.raft.CurrentTerm()
	if !n.leadsIn(term) {
		return state.ErrNoLeader
	}
	switch err := n.trans.clones.verify(raft.ServerID(id), address, term); {
	case err == nil:
		return n.AddVoter(ctx, id, address)
	case !errors.Is(err, errUnconfirmed):
		return err
	}
	if err := n.reads.verifyLeader(term); err != nil { // do not start a change that cannot be committed
		return err
	}
	n.Log.Warn("demoting a server until it has caught up: it has a new address and a different data directory", "server", id, "address", address)
	if err := n.Demote(ctx, id); err != nil {
		return err
	}
	return n.AddNonVoter(ctx, id, address)
}

// AddNonVoter makes a server a member without a vote. A member that has a vote keeps it, at this address.
func (n *Node) AddNonVoter(ctx context.Context, id, address string) error {
	return n.peers.change(ctx, id, func(have raft.Server, member bool, index uint64, wait time.Duration) raft.Future {
		if member && string(have.Address) == address {
			return nil
		}
		return n.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), index, wait)
	})
}

// Demote takes a member's vote. A leader that is to lose its own hands the leadership over, and answers ErrNoLeader: the next
// leader can take it.
func (n *Node) Demote(ctx context.Context, id string) error {
	if err := n.transfer.yield(ctx, id); err != nil {
		return err
	}
	return n.peers.change(ctx, id, func(have raft.Server, member bool, index uint64, wait time.Duration) raft.Future {
		if !member || have.Suffrage != raft.Voter {
			return nil
		}
		return n.raft.DemoteVoter(raft.ServerID(id), index, wait)
	})
}

// Remove makes a server a member no more. The last voter cannot be removed, and a leader that is to be does as for Demote.
func (n *Node) Remove(ctx context.Context, id string) error {
	if err := n.transfer.yield(ctx, id); err != nil {
		return err
	}
	return n.peers.change(ctx, id, func(_ raft.Server, member bool, index uint64, wait time.Duration) raft.Future {
		if !member {
			return nil
		}
		return n.raft.RemoveServer(raft.ServerID(id), index, wait)
	})
}

// yield hands the leadership over if this server leads and has that id. Were it to end its own vote and be cut off before anybody has that change,
// it would neither stand for election nor vote for those who lack it, without whom there may be no majority ever again.
func (t *leaderTransfer) yield(ctx context.Context, id string) error {
	n := t.node
	if id != n.ID || !n.Leads() || len(n.peers.otherVoters()) == 0 {
		return nil
	}
	return cmp.Or(n.Handover(ctx), state.ErrNoLeader)
}

// change changes the members as they stand now. No future means that there is nothing to change.
func (ps *peerSet) change(ctx context.Context, id string, how func(have raft.Server, member bool, index uint64, wait time.Duration) raft.Future) error {
	n := ps.node
	if !n.Leads() {
		return state.ErrNoLeader
	}
	var wait time.Duration
	if at, ok := ctx.Deadline(); ok {
		if wait = time.Until(at); wait <= 0 {
			return context.DeadlineExceeded
		}
	}
	if err := n.disk.recentFailure(); err != nil {
		return err
	}
	members := n.store.Membership()
	have, member := members.Find(raft.ServerID(id))
	err := n.ask(func() raft.Future {
		if future := how(have, member, members.Index, wait); future != nil {
			return future
		}
		return done{}
	})
	if errors.Is(err, storage.ErrConfigurationNotStored) {
		n.halt(fmt.Errorf("failed to persist a Raft configuration change; check the disk: %w", err))
	}
	return translatePeerError(err)
}

// done is the future of what needs not be done.
type done struct{}

func (done) Error() error { return nil }

// askMembersEvery is how often a server that leaves asks whether it is still a member.
const askMembersEvery = 200 * time.Millisecond

// Removed blocks until this server is no longer a member, or ctx is done: what a server that leaves waits for, after it has
// handed over the leadership and told the others, whose leader takes it out. Its own log may not get to say so; ask, if
// it is not nil, asks another server whether this one is a member. Removed returns at once if this server is the only voter: there
// is nobody to leave to.
func (n *Node) Removed(ctx context.Context, ask func(context.Context) (member bool, err error)) error {
	for asked := time.Now(); ; {
		members := n.store.Membership()
		if _, member := members.Find(raft.ServerID(n.ID)); !member || n.peers.alone() {
			return nil
		}
		if ask != nil && time.Since(asked) >= askMembersEvery {
			asked = time.Now()
			if member, err := ask(ctx); err == nil && !member {
				return nil
			}
		}
		if err := n.pause(ctx); err != nil {
			return err
		}
	}
}
