package raftstore

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// A snapshot ends what Raft can compare: it only looks in the log for the entry before those that a leader sends, refuses them if that is in the
// snapshot, and is sent the snapshot again, for which it deletes the log. So what a snapshot has is compared here.
//
// A snapshot may also be foreign: a leader has restored it from outside, and was cut off before enough others had it. Those who elected another
// leader meanwhile have another history, which the server has to take over (see requestResync).

// compare takes entries out of what a leader sends that the newest snapshot has, with the one before them, unless the log goes on from that.
func (t *transport) compare(args *raft.AppendEntriesRequest) error {
	if there, err := t.node.store.InLog(args.PrevLogEntry, args.PrevLogTerm); err != nil || there {
		return nil // Raft says so itself
	}
	s := t.newest()
	if s == nil || args.Term < t.node.raft.CurrentTerm() {
		return nil
	}
	if contradicts(s, args.PrevLogEntry, args.PrevLogTerm) {
		return t.requestResync(s.Term, min(s.Index, args.PrevLogEntry))
	}
	if i := slices.IndexFunc(args.Entries, func(e *raft.Log) bool { return contradicts(s, e.Index, e.Term) }); i >= 0 {
		return t.requestResync(s.Term, min(s.Index, args.Entries[i].Index))
	}
	if s.Index < args.PrevLogEntry || s.Index > t.node.raft.AppliedIndex() {
		return nil
	}
	args.Entries = args.Entries[min(s.Index-args.PrevLogEntry, uint64(len(args.Entries))):]
	args.PrevLogEntry, args.PrevLogTerm = 0, 0
	return nil
}

// contradicts tells whether an entry of a leader, who has all that is committed, shows that a snapshot is of something else.
func contradicts(s *raft.SnapshotMeta, index, term uint64) bool {
	return index <= s.Index && term > s.Term || index >= s.Index && term < s.Term
}

// newest is the newest snapshot; nil if there is none.
func (t *transport) newest() *raft.SnapshotMeta {
	have, err := t.node.store.Snapshots.List()
	if err != nil || len(have) == 0 {
		return nil
	}
	return have[0]
}

// snapshot passes on a snapshot, unless this server has applied all that it has. It may have acknowledged what is behind that, which Raft would delete.
func (t *transport) snapshot(call raft.RPC, args *raft.InstallSnapshotRequest) {
	answer := &raft.InstallSnapshotResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: args.ProtocolVersion}, Term: args.Term}
	strays, err := t.strays(args)
	s, term := t.newest(), t.node.raft.CurrentTerm()
	switch {
	case err != nil: // Raft could not delete the log that the snapshot replaces
		err = fmt.Errorf("%s%w", diskFails, err)
	case args.Term < term: // Raft would refuse it as well, but only once all of it has come, for which its main loop waits
		answer.Term = term
	case s != nil && contradicts(s, args.LastLogIndex, args.LastLogTerm):
		err = t.requestResync(s.Term, min(s.Index, args.LastLogIndex)) // before the rest comes, as all may be different by then
	case strays:
		err = t.requestResync(args.LastLogTerm, args.LastLogIndex)
	case t.node.raft.AppliedIndex() < args.LastLogIndex && !t.reaches(args):
		t.pass(call, 0)
		return
	default:
		answer.Success = true
	}
	if _, cut := io.Copy(io.Discard, call.Reader); cut != nil && err == nil {
		answer.Success, err = false, cut
	}
	call.Respond(answer, err)
}

// strays tells whether the log has something else where a snapshot ends, and goes on from there. Raft would take what is behind the snapshot for what follows
// it, and so would a leader who has that: it would go on upon another state.
func (t *transport) strays(args *raft.InstallSnapshotRequest) (bool, error) {
	last, err := t.node.store.Logs.LastIndex()
	if err != nil || last <= args.LastLogIndex {
		return false, err
	}
	var e raft.Log
	err = t.node.store.Logs.GetLog(args.LastLogIndex, &e)
	if errors.Is(err, raft.ErrLogNotFound) {
		return false, nil
	}
	return e.Term != args.LastLogTerm, err
}

// reaches tells whether the log has the last entry of a snapshot, and so all of them. Raft would forget changes of the members behind it.
func (t *transport) reaches(args *raft.InstallSnapshotRequest) bool {
	there, err := t.node.store.InLog(args.LastLogIndex, args.LastLogTerm)
	return err == nil && there
}

// ask passes a call on and blocks for what Raft answers.
func (t *transport) ask(call raft.RPC) raft.RPCResponse {
	answer := make(chan raft.RPCResponse, 1)
	call.RespChan = answer
	t.pass(call, 0)
	select {
	case a := <-answer:
		return a
	case <-t.node.ctx.Done():
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}
}

var errDiverged = errors.New("the Raft log has diverged from the leader's: the server resyncs after a restart")

// requestResync makes this server drop what it has, for which it has to be started again. Of entries up to a term, only those before an index can be committed:
// the leader has something else there.
func (t *transport) requestResync(term, index uint64) error {
	n := t.node
	if err := n.store.ScheduleResync(storage.Position{Term: term, Index: index - 1}); err != nil {
		return fmt.Errorf("%s%w", diskFails, err)
	}
	n.Log.Warn("Raft log has diverged from the leader's, possibly after a snapshot restore during a partition: "+
		"restart this server to discard its Raft state and resync", "from", index)
	n.halt(errors.New("its Raft log has diverged from the leader's; the next start discards it and resyncs from the leader"))
	return errDiverged
}
