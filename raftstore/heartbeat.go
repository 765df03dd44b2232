package raftstore

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// heartbeats replaces Raft's heartbeat fast path, which changes the role and the term on a connection's goroutine. That races
// with the main loop: a deposed leader can append an entry with its successor's term, which no later leader would replace.
//
// Here only the main loop changes Raft's state. But it also waits for the disk, and a leader without heartbeat responses steps
// down. So a follower acknowledges a heartbeat of its current term by itself, and passes it to the main loop afterwards.
//
// The acknowledgement claims only that this server had not voted in a later term when it read its own, which the read lease
// needs (see fence). That holds because Raft raises the term before it votes and never lowers it. To the main loop the
// heartbeat is a delayed message, which Raft tolerates.
type heartbeats struct {
	pending chan *raft.AppendEntriesRequest // acknowledged, and not yet passed to the main loop; further ones are dropped
	last    atomic.Pointer[time.Time]       // time of the latest acknowledgement
}

// SetHeartbeatHandler implements raft.Transport. It discards Raft's fast path.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// startHeartbeats installs the heartbeat handler until Stop. Before that, transport.serve handles heartbeats like other RPCs.
func (t *transport) startHeartbeats() {
	t.NetworkTransport.SetHeartbeatHandler(t.untilStop(t.heartbeat))
	t.node.workers.Go(func() {
		for {
			select {
			case args := <-t.heartbeats.pending:
				t.dispatchAndWait(raft.RPC{Command: args})
			case <-t.node.ctx.Done():
				return
			}
		}
	})
}

// untilStop makes Stop wait for a handler that runs on a connection's goroutine, and rejects later calls.
func (t *transport) untilStop(handle func(raft.RPC)) func(raft.RPC) {
	return func(call raft.RPC) {
		if !t.node.enter() {
			call.Respond(nil, raft.ErrRaftShutdown)
			return
		}
		defer t.node.inFlight.Done()
		handle(call)
	}
}

// heartbeat responds to a heartbeat. It blocks on the main loop, unless this server already follows the sender or its disk is stalled.
func (t *transport) heartbeat(call raft.RPC) {
	args := call.Command.(*raft.AppendEntriesRequest)
	t.node.stall.observe(args, t.node.raft.CurrentTerm())
	var result raft.RPCResponse
	if _, leader := t.node.raft.LeaderWithID(); leader == raft.ServerID(args.ID) && t.follows(args.Term) {
		result.Response = t.acknowledge(args)
	} else if err := t.node.disk.writable(); err != nil {
		result.Error = fmt.Errorf("%s%w", diskFails, err) // at once, so that the heartbeats continue; see Status.HearsLeader
	} else {
		result = t.dispatchAndWait(raft.RPC{Command: args})
	}
	if response, ok := result.Response.(*raft.AppendEntriesResponse); ok {
		response.Addr = extension(t.clones.addresses()...)
	}
	call.Respond(result.Response, result.Error)
}

func (t *transport) follows(term uint64) bool {
	return t.node.raft.State() == raft.Follower && t.node.raft.CurrentTerm() == term
}

func (t *transport) acknowledge(args *raft.AppendEntriesRequest) *raft.AppendEntriesResponse {
	now := time.Now()
	t.heartbeats.last.Store(&now)
	select {
	case t.heartbeats.pending <- args:
	default:
	}
	return &raft.AppendEntriesResponse{RPCHeader: t.header(), Term: args.Term, LastLog: t.node.raft.LastIndex(), Success: true}
}

func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && len(args.Entries) == 0
}

// lastContact returns when this server last heard from a leader, or the zero time.
func (n *Node) lastContact() time.Time {
	last := n.raft.LastContact()
	if beat := n.trans.heartbeats.last.Load(); beat != nil && beat.After(last) {
		return *beat
	}
	return last
}
