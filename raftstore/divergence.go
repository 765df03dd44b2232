package raftstore

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"lictor/raftstore/storage"

	"github.com/hashicorp/raft"
)

// Raft looks for the entry that precedes an AppendEntries only in the log. If a snapshot covers that entry, Raft rejects the
// request, receives the snapshot again and deletes its log. The transport therefore also matches requests against the snapshot.
//
// A snapshot can also conflict with the leader's log: an earlier leader restored it and was partitioned before a quorum had it, and
// the other servers elected a new leader. This server must then resync (see requestResync).

// matchSnapshot checks a request against the latest snapshot, unless the log has the request's previous entry. It strips the
// entries that the snapshot covers and disables Raft's check of the previous entry. On a conflict it halts the server.
func (t *transport) matchSnapshot(args *raft.AppendEntriesRequest) error {
	if found, err := t.node.store.InLog(args.PrevLogEntry, args.PrevLogTerm); err != nil || found {
		return nil // Raft can decide by itself
	}
	s := t.latestSnapshot()
	if s == nil || args.Term < t.node.raft.CurrentTerm() {
		return nil
	}
	if conflictsWithSnapshot(s, args.PrevLogEntry, args.PrevLogTerm) {
		return t.requestResync(s.Term, min(s.Index, args.PrevLogEntry))
	}
	if i := slices.IndexFunc(args.Entries, func(e *raft.Log) bool { return conflictsWithSnapshot(s, e.Index, e.Term) }); i >= 0 {
		return t.requestResync(s.Term, min(s.Index, args.Entries[i].Index))
	}
	if s.Index < args.PrevLogEntry || s.Index > t.node.raft.AppliedIndex() {
		return nil
	}
	args.Entries = args.Entries[min(s.Index-args.PrevLogEntry, uint64(len(args.Entries))):]
	args.PrevLogEntry, args.PrevLogTerm = 0, 0
	return nil
}

// conflictsWithSnapshot reports whether an entry of the leader, which has all committed entries, proves that the snapshot has
// diverged. Terms never decrease along a log.
func conflictsWithSnapshot(s *raft.SnapshotMeta, index, term uint64) bool {
	return index <= s.Index && term > s.Term || index >= s.Index && term < s.Term
}

// latestSnapshot returns the latest snapshot's metadata, or nil.
func (t *transport) latestSnapshot() *raft.SnapshotMeta {
	snapshots, err := t.node.store.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return nil
	}
	return snapshots[0]
}

// handleInstallSnapshot passes a snapshot to Raft, unless this server already has all its entries. Installing it would then delete
// later entries, which this server may have acknowledged.
func (t *transport) handleInstallSnapshot(call raft.RPC, args *raft.InstallSnapshotRequest) {
	response := &raft.InstallSnapshotResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: args.ProtocolVersion}, Term: args.Term}
	diverged, err := t.logDivergesFrom(args)
	s, term := t.latestSnapshot(), t.node.raft.CurrentTerm()
	switch {
	case err != nil: // Raft could not delete the log that the snapshot replaces
		err = fmt.Errorf("%s%w", diskFails, err)
	case args.Term < term: // Raft would reject it too, but would block its main loop until all data has arrived
		response.Term = term
	case s != nil && conflictsWithSnapshot(s, args.LastLogIndex, args.LastLogTerm):
		err = t.requestResync(s.Term, min(s.Index, args.LastLogIndex)) // before reading the data, because the state may change meanwhile
	case diverged:
		err = t.requestResync(args.LastLogTerm, args.LastLogIndex)
	case t.node.raft.AppliedIndex() < args.LastLogIndex && !t.logContains(args):
		if err = t.node.store.EnsureSpace(args.Size); err == nil {
			t.dispatch(call, 0)
			return
		}
		t.node.Log.Error("cannot receive the leader's snapshot", "error", err)
		err = fmt.Errorf("%s%w", diskFails, err)
	default:
		response.Success = true
	}
	if _, readErr := io.Copy(io.Discard, call.Reader); readErr != nil && err == nil {
		response.Success, err = false, readErr
	}
	call.Respond(response, err)
}

// logDivergesFrom reports whether the log has a different entry at the snapshot's last index and continues past it. Raft would keep
// the later entries, and a leader that has them would continue from a different state.
func (t *transport) logDivergesFrom(args *raft.InstallSnapshotRequest) (bool, error) {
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

// logContains reports whether the log has the snapshot's last entry, and therefore all its entries. Installing the snapshot would
// make Raft forget later configuration changes.
func (t *transport) logContains(args *raft.InstallSnapshotRequest) bool {
	found, err := t.node.store.InLog(args.LastLogIndex, args.LastLogTerm)
	return err == nil && found
}

// dispatchAndWait passes an RPC to Raft and waits for the response.
func (t *transport) dispatchAndWait(call raft.RPC) raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	call.RespChan = responses
	t.dispatch(call, 0)
	select {
	case response := <-responses:
		return response
	case <-t.node.ctx.Done():
		return raft.RPCResponse{Error: raft.ErrRaftShutdown}
	}
}

var errDiverged = errors.New("the Raft log has diverged from the leader's: the server resyncs after a restart")

// requestResync halts the server and schedules a resync for its next start. The leader has a different entry at index, so of the
// entries up to term, only those before index can be committed.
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
