package raftstore

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// RequestVote requests a vote. It asks voters to disregard their leader only after a leadership transfer or a fast
// failover in the previous term.
func (t *transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, answer *raft.RequestVoteResponse) error {
	if t.node.store.Behind(storage.Position{Term: args.LastLogTerm, Index: args.LastLogIndex}) {
		return errBehind
	}
	if err := t.node.disk.canLead(); err != nil {
		return err
	}
	var flags []string
	if t.fence.waived(args.Term) {
		flags = append(flags, flagNoLease)
	}
	if !t.clones.selfConfirmed() {
		flags = append(flags, flagUnconfirmed)
	}
	request := *args // Raft shares args between voters
	request.LeadershipTransfer = args.LeadershipTransfer && t.asked.Load() == args.Term-1
	*candidateField(&request) = extension(flags...)
	address := t.node.peers.address(id, string(target))
	err := t.clones.sendTo(id, address, func() error {
		return insist(func() error { return t.NetworkTransport.RequestVote(id, target, &request, answer) })
	})
	if err != nil || !answer.Granted {
		return err
	}
	return t.clones.countVote(id, address, args.Term, answer.RPCHeader)
}

// vote responds to a vote request, and blocks for as long as the fence requires.
func (t *transport) vote(call raft.RPC, args *raft.RequestVoteRequest) {
	flags, extended := parseExtension(*candidateField(args))
	if slices.Contains(flags, flagUnconfirmed) && t.node.peers.address(raft.ServerID(args.ID), "") != string(args.Addr) {
		call.Respond(nil, errUnconfirmed) // gossip still has the original
		return
	}
	if !args.LeadershipTransfer && !t.node.sleep(t.node.trans.abstains()) {
		call.Respond(nil, raft.ErrRaftShutdown)
		return
	}
	result := t.ask(raft.RPC{Command: args})
	if response, ok := result.Response.(*raft.RequestVoteResponse); ok && response.Granted {
		response.Addr = extension(t.clones.addresses()...)
		if !slices.Contains(flags, flagNoLease) && !t.node.sleep(t.fence.voteDelay(!extended)) {
			result = raft.RPCResponse{Error: raft.ErrRaftShutdown}
		}
	}
	call.Respond(result.Response, result.Error)
}

var errBehind = errors.New("vote refused during resync: candidate's log is behind the log this server discarded")

// A ballot keeps a server from voting for itself while its log is behind what it has dropped. Raft asks nobody else where that is the only one with a vote, as it
// may be by the first entries of the log.
type selfVoteGuard struct {
	raft.StableStore
	store *storage.Store
	own   []byte // its address, as Raft notes whom it has voted for
}

func (b selfVoteGuard) Set(key, value []byte) error {
	if string(key) == "LastVoteCand" && bytes.Equal(value, b.own) && b.store.Discarded != (storage.Position{}) {
		if last, err := storage.LastPosition(b.store.Logs, b.store.Snapshots); err != nil || b.store.Behind(last) {
			return errBehind
		}
	}
	return b.StableStore.Set(key, value)
}

// abstains is for how long this server still answers no candidate: it may have promised a leader, in a life that it has
// forgotten, to wait.
func (t *transport) abstains() time.Duration { return time.Until(t.node.abstain) }
