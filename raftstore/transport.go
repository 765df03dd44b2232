package raftstore

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// A transport is Raft's own over TCP, with these additions:
//
//   - Addresses are looked up by the server's id when a message is sent (see provider).
//   - It notes when the leader's messages were sent that a voter has agreed to, for the lease (see lease).
//   - A server that has just started answers no candidate before a lease has passed that it may have been part of.
//   - A new leader replicates only after earlier read leases have expired (see fence).
//   - A voter that may be a clone does not count towards a quorum (see cloneGuard).
//   - A voter whose leader refuses connections grants pre-votes (see failover).
//   - That a leader has asked a server to stand, so that voters need not be loyal to it, is only good for the term of
//     that leader. Raft's message does not say which it was, and may be on its way until another one leads.
//   - A follower commits no more than the leader has vouched for, and tells it when the disk fails (see entries).
//   - What a snapshot has is not looked for in the log, and who has one that no other server has begins anew (see compare).
//   - Such a server votes as if it still had its log (see storage.Store.Behind).
//   - Only Raft's main loop changes the term or the role on a heartbeat (see heartbeats).
//   - What an election needs is sent again if a connection was kept from before the other server was started anew.
type transport struct {
	*raft.NetworkTransport
	node   *Node
	wire   *stream
	fence  fence
	clones *cloneGuard
	beats  heartbeats
	calls  chan raft.RPC // what Raft gets to see
	asked  atomic.Uint64 // the last term whose leader has asked this server to stand for election, or has ended
}

// keptConns is how many connections to each server are kept for later messages.
const keptConns = 3

func newTransport(n *Node) *transport {
	wire := &stream{Listener: n.Listener, advertise: n.Advertise, dial: n.disk.dialSliding, ended: n.failover.suspect, ctx: n.ctx}
	return &transport{
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream: wire, ServerAddressProvider: provider{n}, MaxPool: keptConns, Timeout: 10 * time.Second, Logger: n.RaftLog,
			// No pipelines: when a follower refuses what came through one, Raft may wait for ever to send more, and
			// the follower gets nothing until the leader changes, which then cannot be stopped. Batches grow instead.
			MaxRPCsInFlight: 1,
		}),
		node: n, wire: wire, calls: make(chan raft.RPC), beats: heartbeats{pending: make(chan *raft.AppendEntriesRequest, 1)},
		fence: fence{legacyLease: n.LeaseTimeout}, clones: &cloneGuard{node: n},
	}
}

// Consumer is where Raft takes what other servers ask of it.
func (t *transport) Consumer() <-chan raft.RPC { return t.calls }

// EncodePeer is a server's address as others are told it.
func (t *transport) EncodePeer(id raft.ServerID, address raft.ServerAddress) []byte {
	if id != raft.ServerID(t.node.ID) {
		address = raft.ServerAddress(t.node.peers.address(id, string(address)))
	}
	return []byte(address)
}

// InstallSnapshot sends a snapshot to a follower. Raft counts that towards the commit index, like entries.
func (t *transport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, answer *raft.InstallSnapshotResponse, data io.Reader) error {
	if !t.node.sleep(t.fence.replicationDelay(args.Term)) {
		return raft.ErrRaftShutdown
	}
	return t.clones.replicate(id, args.Term, func() error { return t.NetworkTransport.InstallSnapshot(id, target, args, answer, data) })
}

// AppendEntries sends entries, or none, to a follower.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, answer *raft.AppendEntriesResponse) error {
	if !isHeartbeat(args) && !t.node.sleep(t.fence.replicationDelay(args.Term)) {
		return raft.ErrRaftShutdown
	}
	*leaderField(args) = extension()
	sent := time.Now()
	err := t.clones.replicate(id, args.Term, func() error { return t.appendInChunks(id, target, args, answer) })
	_, extended := parseExtension(answer.Addr)
	t.node.lease.note(exchange{
		id: id, term: args.Term, sent: sent, failed: err != nil && !isDiskFailure(err),
		agrees: err == nil && answer.Success && answer.Term == args.Term, later: err == nil && answer.Term > args.Term,
		heartbeat: isHeartbeat(args), extended: extended,
	}, t.node.store.Membership())
	return err
}

// RequestPreVote asks whether a server would vote for this one.
func (t *transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, answer *raft.RequestPreVoteResponse) error {
	if t.node.store.Behind(storage.Position{Term: args.LastLogTerm, Index: args.LastLogIndex}) {
		return errBehind
	}
	if err := t.node.disk.canLead(); err != nil {
		return err
	}
	return insist(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, answer) })
}

// hungUp are the errors by which one notices that the other side has ended a connection.
var hungUp = []error{io.EOF, io.ErrUnexpectedEOF, syscall.EPIPE, syscall.ECONNRESET, net.ErrClosed}

// insist sends a message until a connection has carried it that was not kept from before the other server was started anew. Raft
// asks each voter once in an election, and would lose it by such connections. The message must be one that may arrive twice.
func insist(send func() error) error {
	for range keptConns {
		err := send()
		if is := func(end error) bool { return errors.Is(err, end) }; !slices.ContainsFunc(hungUp, is) {
			return err
		}
	}
	return send()
}

// serve hands to Raft what other servers ask of it, until Stop.
func (t *transport) serve() {
	defer t.node.done.Done()
	for {
		select {
		case call := <-t.NetworkTransport.Consumer():
			t.receive(call)
		case <-t.node.ctx.Done():
			return
		}
	}
}

func (t *transport) receive(call raft.RPC) {
	switch args := call.Command.(type) {
	case *raft.AppendEntriesRequest:
		t.entries(call, args)
		return
	case *raft.InstallSnapshotRequest:
		t.node.done.Go(func() { t.snapshot(call, args) })
		return
	case *raft.RequestVoteRequest:
		if t.node.store.Behind(storage.Position{Term: args.LastLogTerm, Index: args.LastLogIndex}) {
			call.Respond(nil, errBehind)
			return
		}
		t.node.done.Go(func() { t.vote(call, args) })
		return
	case *raft.TimeoutNowRequest:
		t.toStand(call, args)
		return
	case *raft.RequestPreVoteRequest:
		if t.node.store.Behind(storage.Position{Term: args.LastLogTerm, Index: args.LastLogIndex}) {
			call.Respond(nil, errBehind)
			return
		}
		t.node.done.Go(func() {
			if !t.node.failover.answer(call, args) {
				t.pass(call, t.node.trans.abstains())
			}
		})
		return
	}
	t.pass(call, 0)
}

// entries passes on what a leader sends of its log.
//
// An entry is committed only if the leader has sent it, or named it as the one before. Raft would commit what it has behind that, too, if the leader
// has committed as much, while it may be something else that the leader has there (Ongaro and Ousterhout, 2014, figure 2: "index of last new entry").
func (t *transport) entries(call raft.RPC, args *raft.AppendEntriesRequest) {
	if isHeartbeat(args) {
		t.node.done.Go(func() { t.heartbeat(call) })
		return
	}
	t.fence.observe(args)
	args.LeaderCommitIndex = min(args.LeaderCommitIndex, args.PrevLogEntry+uint64(len(args.Entries)))
	if t.node.store.Healthy() {
		if err := t.compare(args); err != nil {
			call.Respond(nil, err)
			return
		}
		t.pass(call, 0)
		return
	}
	t.node.done.Go(func() { t.unsound(call, args) })
}

// diskFails prefixes a follower's disk errors. Raft sends errors as text and 0.1.0 matches this one, so it must not change.
const diskFails = "the disk fails: "

// isDiskFailure reports whether a follower responded with a disk error.
func isDiskFailure(err error) bool { return strings.HasPrefix(err.Error(), diskFails) }

// unsound passes on entries while the disk fails or has just failed. That they cannot be read or written is an error. Raft would refuse them as if
// it lacked the ones before, and the leader would look for some that this server has, back to the first, and then send a snapshot in the
// place of what may have been acknowledged.
func (t *transport) unsound(call raft.RPC, args *raft.AppendEntriesRequest) {
	has, err := t.node.store.Has(args.PrevLogEntry, args.PrevLogTerm)
	if err != nil {
		err = fmt.Errorf("%s%w", diskFails, err)
	} else {
		err = t.compare(args)
	}
	if err != nil {
		call.Respond(nil, err)
		return
	}
	a := t.ask(raft.RPC{Command: args})
	if r, ok := a.Response.(*raft.AppendEntriesResponse); ok && has && !r.Success && r.Term == args.Term {
		a = raft.RPCResponse{Error: errors.New(diskFails + "entries cannot be written")}
	}
	call.Respond(a.Response, a.Error)
}

// pass hands a call to Raft after a while.
func (t *transport) pass(call raft.RPC, after time.Duration) {
	if after > 0 {
		select {
		case <-time.After(after):
		case <-t.node.ctx.Done():
		}
	}
	select {
	case t.calls <- call:
	case <-t.node.ctx.Done():
		call.Respond(nil, raft.ErrRaftShutdown)
	}
}

// askToStand makes a server stand for election now, on behalf of the leader of a term. The address in the header, which
// Raft has no use for in this message, is where the term is written.
func (t *transport) askToStand(id raft.ServerID, term uint64) error {
	header := t.header()
	header.Addr = strconv.AppendUint(nil, term, 10)
	return insist(func() error {
		return t.TimeoutNow(id, "", &raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{})
	})
}

var (
	errNoTerm   = errors.New("leadership transfer request has no term")
	errPastTerm = errors.New("leadership transfer request is from an earlier term")
)

// toStand passes on that a leader asks this server to stand for election.
func (t *transport) toStand(call raft.RPC, args *raft.TimeoutNowRequest) {
	term, err := strconv.ParseUint(string(args.Addr), 10, 64)
	if err != nil {
		call.Respond(nil, errNoTerm)
		return
	}
	if term < t.node.raft.CurrentTerm() { // it has come twice, and this server may lead by now
		call.Respond(nil, errPastTerm)
		return
	}
	if err := t.node.disk.canLead(); err != nil {
		call.Respond(nil, err)
		return
	}
	t.fence.release(term)
	t.asked.Store(term)
	t.pass(call, 0)
}

// standNow makes this server stand for election now. The leader of this term may still be running.
func (t *transport) standNow(term uint64) {
	t.asked.Store(term)
	t.pass(raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: t.header()}, RespChan: make(chan raft.RPCResponse, 1)}, 0)
}

// commit tells Raft that the log is committed up to an index, as if the leader had sent it: it has, as the answer to a
// ReadIndex, where Raft itself would wait for more entries to send it along with, or for a tenth of a second. Only who
// has the very entry believes it, and the entry is of the leader's own term (see Begin).
func (t *transport) commit(upTo ReadPoint) {
	if t.node.raft.CurrentTerm() != upTo.Term || t.node.raft.CommitIndex() >= upTo.Index || !t.node.store.Healthy() {
		return
	}
	address, leader := t.node.raft.LeaderWithID() // of that term, or of a later one, in which the message means nothing
	if leader == "" || string(leader) == t.node.ID {
		return
	}
	t.pass(raft.RPC{RespChan: make(chan raft.RPCResponse, 1), Command: &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader), Addr: []byte(address)},
		Term:      upTo.Term, PrevLogEntry: upTo.Index, PrevLogTerm: upTo.Term, LeaderCommitIndex: upTo.Index,
	}}, 0)
}

// header is what this server's own messages begin with.
func (t *transport) header() raft.RPCHeader {
	id := raft.ServerID(t.node.ID)
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: t.EncodePeer(id, t.LocalAddr())}
}

// A provider tells Raft's transport where to dial a server.
type provider struct{ node *Node }

var errNoAddress = errors.New("no address is known for the server ID")

// ServerAddr is the server's current address, in the form of a stream.
func (p provider) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	address := p.node.peers.address(id, "")
	if address == "" {
		return "", errNoAddress
	}
	return join(id, address), nil
}
