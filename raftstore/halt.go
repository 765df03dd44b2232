package raftstore

import (
	"fmt"

	"github.com/hashicorp/raft"

	"lictor/raftstore/storage"
)

// halt takes this server out of service when its state in memory no longer matches its disk or the cluster's log, and asks the
// owner to shut down (see Config.Fail). Raft runs until Stop, so it is fenced first: once halt returns, the server sends no Raft
// message, accepts no write, and changes neither its log nor its term or vote. Raft's own goroutines may call it.
func (n *Node) halt(cause error) {
	if n.isolate(cause) {
		n.reportHalt(cause)
	}
}

// HaltForResync halts a server whose state is wrong. Its next start discards the log and the snapshots and resyncs from the
// leader. It does nothing once the server has stopped.
func (n *Node) HaltForResync(cause error) {
	if !n.enter() {
		return
	}
	defer n.inFlight.Done()
	first := n.isolate(cause) // before reading the position, which must cover every acknowledged entry
	last, err := storage.LastPosition(n.store.Logs, n.store.Snapshots)
	if err == nil {
		err = n.store.ScheduleResync(last)
	}
	if err != nil {
		cause = fmt.Errorf("%w; failed to schedule the resync, so remove %s before the next start: %w", cause, n.Dir, err)
	}
	if first {
		n.reportHalt(cause)
	}
}

// isolate fences the log and closes the Raft connections. It reports whether this is the first halt.
func (n *Node) isolate(cause error) bool {
	first := n.store.Logs.Fence(cause)
	n.mu.Lock()
	n.stopped = true
	n.mu.Unlock()
	_ = n.trans.streams.Close() // never fails
	n.stop()
	return first
}

func (n *Node) reportHalt(cause error) {
	n.Log.Error("shutting down: this server must be restarted", "error", cause)
	if n.Fail != nil {
		n.Fail(fmt.Errorf("this server must be restarted: %w", cause))
	}
}

// A haltingStore halts the server when the term cannot be persisted, where Raft would panic, and writes nothing after a halt.
// It reports its writes to the disk monitor.
type haltingStore struct {
	raft.StableStore
	node *Node
}

// Set implements raft.StableStore.
func (s haltingStore) Set(key, value []byte) error {
	if err := s.node.store.Logs.Fenced(); err != nil {
		return err
	}
	return s.node.store.Disk.WriteTerm(func() error { return s.StableStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s haltingStore) SetUint64(key []byte, value uint64) error {
	err := s.node.store.Logs.Fenced()
	if err == nil {
		err = s.node.store.Disk.WriteTerm(func() error { return s.StableStore.SetUint64(key, value) })
	}
	if err != nil && string(key) == "CurrentTerm" {
		s.node.halt(fmt.Errorf("failed to persist the Raft term; check the disk: %w", err))
		return nil // A fenced server cannot act on the term.
	}
	return err
}
