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

// AddVoter adds or promotes a server as a voter at the given address. Like all membership changes, it works only on the leader,
// blocks until the change is committed, and fails if the configuration changes concurrently. The deadline of ctx limits the wait
// for earlier changes.
func (n *Node) AddVoter(ctx context.Context, id, address string) error {
	return n.peers.change(ctx, id, func(current raft.Server, member bool, index uint64, timeout time.Duration) raft.Future {
		if member && current.Suffrage == raft.Voter && string(current.Address) == address {
			return nil
		}
		return n.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(address), index, timeout)
	})
}

// MoveVoter changes a voter's address. A voter that may be a clone is demoted first (see cloneGuard), and autopilot
// promotes it again once it has caught up.
func (n *Node) MoveVoter(ctx context.Context, id, address string) error {
	term := n.raft.CurrentTerm()
	if !n.isLeaderIn(term) {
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

// AddNonVoter adds a server as a non-voter. An existing peer keeps its suffrage and gets the address.
func (n *Node) AddNonVoter(ctx context.Context, id, address string) error {
	return n.peers.change(ctx, id, func(current raft.Server, member bool, index uint64, timeout time.Duration) raft.Future {
		if member && string(current.Address) == address {
			return nil
		}
		return n.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(address), index, timeout)
	})
}

// Demote makes a voter a non-voter. A leader that is asked to demote itself transfers the leadership and returns state.ErrNoLeader,
// so that the caller retries on the next leader.
func (n *Node) Demote(ctx context.Context, id string) error {
	if err := n.transfer.yield(ctx, id); err != nil {
		return err
	}
	return n.peers.change(ctx, id, func(current raft.Server, member bool, index uint64, timeout time.Duration) raft.Future {
		if !member || current.Suffrage != raft.Voter {
			return nil
		}
		return n.raft.DemoteVoter(raft.ServerID(id), index, timeout)
	})
}

// Remove removes a server from the Raft configuration. The last voter cannot be removed. A leader that is asked to remove itself
// behaves as in Demote.
func (n *Node) Remove(ctx context.Context, id string) error {
	if err := n.transfer.yield(ctx, id); err != nil {
		return err
	}
	return n.peers.change(ctx, id, func(_ raft.Server, member bool, index uint64, timeout time.Duration) raft.Future {
		if !member {
			return nil
		}
		return n.raft.RemoveServer(raft.ServerID(id), index, timeout)
	})
}

// yield transfers the leadership if id is this server and it is the leader. A leader that removed its own vote and was partitioned
// before replicating the change would neither start an election nor vote for servers that lack the change. The cluster might then
// never reach a quorum again.
func (t *leaderTransfer) yield(ctx context.Context, id string) error {
	n := t.node
	if id != n.ID || !n.IsLeader() || len(n.peers.otherVoters()) == 0 {
		return nil
	}
	return cmp.Or(n.StepDown(ctx), state.ErrNoLeader)
}

// change applies a change to the latest Raft configuration. submit returns nil if there is nothing to change.
func (ps *peerSet) change(ctx context.Context, id string, submit func(current raft.Server, member bool, index uint64, timeout time.Duration) raft.Future) error {
	n := ps.node
	if !n.IsLeader() {
		return state.ErrNoLeader
	}
	var timeout time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		if timeout = time.Until(deadline); timeout <= 0 {
			return context.DeadlineExceeded
		}
	}
	if err := n.disk.recentFailure(); err != nil {
		return err
	}
	members := n.store.Membership()
	current, member := members.Find(raft.ServerID(id))
	committing := n.stall.committing.context()
	if committing.Err() != nil {
		return state.ErrNoLeader
	}
	if !n.enter() {
		return state.ErrStopped
	}
	done := make(chan error, 1)
	go func() { // Raft's futures cannot be interrupted
		defer n.inFlight.Done()
		var err error
		if future := submit(current, member, members.Index, timeout); future != nil {
			err = future.Error()
		}
		if errors.Is(err, storage.ErrConfigurationNotStored) {
			n.halt(fmt.Errorf("failed to persist a Raft configuration change; check the disk: %w", err))
		}
		done <- err
	}()
	select {
	case err := <-done:
		return translatePeerError(err)
	case <-committing.Done():
		return errAbandoned
	}
}

// removalPollInterval is how often a leaving server queries whether it is still a peer.
const removalPollInterval = 200 * time.Millisecond

// AwaitRemoval blocks until this server is no longer a Raft peer or ctx is done. A leaving server calls it after it has transferred
// the leadership and announced its departure. The removal may never reach its own log, so isPeer, if not nil, queries another
// server. AwaitRemoval returns at once if this server is the only voter.
func (n *Node) AwaitRemoval(ctx context.Context, isPeer func(context.Context) (member bool, err error)) error {
	for lastQuery := time.Now(); ; {
		members := n.store.Membership()
		if _, member := members.Find(raft.ServerID(n.ID)); !member || n.peers.isSoleVoter() {
			return nil
		}
		if isPeer != nil && time.Since(lastQuery) >= removalPollInterval {
			lastQuery = time.Now()
			if member, err := isPeer(ctx); err == nil && !member {
				return nil
			}
		}
		if err := n.waitPollInterval(ctx); err != nil {
			return err
		}
	}
}
