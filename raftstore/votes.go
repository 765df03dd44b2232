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
func (t *transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	if t.node.store.Behind(storage.Position{Term: args.LastLogTerm, Index: args.LastLogIndex}) {
		return errBehind
	}
	if err := t.node.disk.canLead(); err != nil {
		return err
	}
	var flags []string
	if !t.clones.selfConfirmed() {
		flags = append(flags, flagUnconfirmed)
	}
	request := *args // Raft shares args between voters
	request.LeadershipTransfer = args.LeadershipTransfer && t.timeoutNowTerm.Load() == args.Term-1
	*candidateField(&request) = extension(flags...)
	address := t.node.peers.address(id, string(target))
	err := t.clones.sendTo(id, address, func() error {
		return retryOnClosedConn(func() error { return t.NetworkTransport.RequestVote(id, target, &request, response) })
	})
	if err != nil || !response.Granted {
		return err
	}
	return t.clones.countVote(id, address, args.Term, response.RPCHeader)
}

// handleRequestVote responds to a vote request. After a restart, it blocks for abstainDelay.
func (t *transport) handleRequestVote(call raft.RPC, args *raft.RequestVoteRequest) {
	flags, _ := parseExtension(*candidateField(args))
	if slices.Contains(flags, flagUnconfirmed) && t.node.peers.address(raft.ServerID(args.ID), "") != string(args.Addr) {
		call.Respond(nil, errUnconfirmed) // gossip still has the original
		return
	}
	if !args.LeadershipTransfer && t.node.monitor.refusesVote(args.ID) {
		call.Respond(nil, errDegraded)
		return
	}
	if !args.LeadershipTransfer && !t.node.sleep(t.node.trans.abstainDelay()) {
		call.Respond(nil, raft.ErrRaftShutdown)
		return
	}
	result := t.dispatchAndWait(raft.RPC{Command: args})
	if response, ok := result.Response.(*raft.RequestVoteResponse); ok && response.Granted {
		response.Addr = extension(t.clones.addresses()...)
	}
	call.Respond(result.Response, result.Error)
}

var errBehind = errors.New("vote refused during resync: candidate's log is behind the log this server discarded")

// A selfVoteGuard keeps a resyncing server from voting for itself while its log is behind the one it discarded. The first log
// entries may list it as the only voter, in which case Raft sends no vote request that the transport could refuse.
type selfVoteGuard struct {
	raft.StableStore
	store *storage.Store
	self  []byte // this server's address, as Raft records it in a vote
}

func (g selfVoteGuard) Set(key, value []byte) error {
	if string(key) == "LastVoteCand" && bytes.Equal(value, g.self) && g.store.Discarded != (storage.Position{}) {
		if last, err := storage.LastPosition(g.store.Logs, g.store.Snapshots); err != nil || g.store.Behind(last) {
			return errBehind
		}
	}
	return g.StableStore.Set(key, value)
}

// abstainDelay returns how long a restarted server must still delay votes. It may have supported a leader's lease before the
// restart.
func (t *transport) abstainDelay() time.Duration { return time.Until(t.node.abstainUntil) }
