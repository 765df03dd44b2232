package storage

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Log is the raft.LogStore that Raft uses. It keeps the log consistent with Raft's memory after disk errors.
//
// A follower replaces conflicting entries by truncating and appending. If the append fails, Raft 1.7 assumes that the old
// entries remain and rejects every later request. Log therefore undoes the truncation: at once in memory, and on disk before
// the next write.
//
// Raft also continues after a partial write, and after failing to delete a log that a snapshot replaced. Log hides those
// entries and deletes them before the next write: Raft has not seen their configuration changes, and reopening the WAL may
// lose them.
type Log struct {
	raft.LogStore
	snapshots raft.SnapshotStore
	disk      *DiskMonitor
	Halt      func(error)           // nil unless Raft runs on this log
	fatal     atomic.Pointer[error] // why writes are refused; see Fence

	newSnapshot atomic.Bool // a snapshot was started since the last check by dropReplaced

	// writes is a semaphore that serializes writes and guards final and stale. It is held while the disk is slow, and waiting
	// for a mutex would stop the fake time of testing/synctest.
	writes chan struct{}
	final  bool // the last truncation cannot be undone
	stale  bool // a snapshot has replaced the log, but deleting it failed

	mu     sync.RWMutex // guards the fields below
	tail   []raft.Log   // the last truncated entries, until the next append
	torn   bool         // tail must be written back
	hidden uint64       // first index to hide, or 0
}

// IsMonotonic makes Raft delete the whole log when it installs a snapshot. Trailing entries may have diverged.
func (r *Log) IsMonotonic() bool { return true }

// GetLog reads an entry.
func (r *Log) GetLog(index uint64, into *raft.Log) error {
	r.mu.RLock()
	undone := r.torn && index >= r.tail[0].Index && index <= r.tail[len(r.tail)-1].Index
	if undone {
		*into = r.tail[index-r.tail[0].Index]
	}
	hidden := r.hidden != 0 && index >= r.hidden
	r.mu.RUnlock()
	switch {
	case undone:
		return nil
	case hidden:
		return raft.ErrLogNotFound
	}
	return r.LogStore.GetLog(index, into)
}

// setTail records truncated entries and whether to restore them.
func (r *Log) setTail(tail []raft.Log, torn bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tail, r.torn = tail, torn && len(tail) > 0
}

// hide hides entries from an index on. 0 hides none.
func (r *Log) hide(from uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hidden = from
}

// DeleteRange deletes entries.
func (r *Log) DeleteRange(from, to uint64) error {
	r.writes <- struct{}{}
	defer func() { <-r.writes }()
	if err := r.Fenced(); err != nil {
		return err
	}
	first, err := r.FirstIndex()
	if err != nil || first == 0 && !r.torn { // deleting from an empty raft.InmemStore corrupts its last index
		return err
	}
	if from <= first {
		end, err := r.SnapshotIndex()
		if err != nil {
			return err
		}
		if end >= first {
			return r.compact(from, to, end)
		}
	}
	if err := r.undo(); err != nil {
		return err
	}
	tail, hasConfig := r.read(from, to)
	r.final = tail == nil
	err = r.LogStore.DeleteRange(from, to)
	r.haltIfFinal(err)
	r.final = err == nil && (tail == nil || hasConfig) // Raft has rolled back its configuration
	r.setTail(tail, err != nil)
	return err
}

// SnapshotIndex returns the index of the latest snapshot, or 0.
func (r *Log) SnapshotIndex() (uint64, error) {
	snapshots, err := r.snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return 0, err
	}
	return snapshots[0].Index, nil
}

// compact deletes entries up to the snapshot index end. Raft relies on later entries even after asking to delete all. The
// caller holds writes.
func (r *Log) compact(from, to, end uint64) error {
	last, err := r.LastIndex()
	if err != nil {
		return err
	}
	if r.torn {
		rest := slices.DeleteFunc(slices.Clone(r.tail), func(e raft.Log) bool { return e.Index <= end })
		r.setTail(rest, true)
	}
	err = r.LogStore.DeleteRange(from, min(to, end))
	if r.stale = err != nil && end >= last; r.stale {
		r.hide(1) // the old entries must not be matched against the leader's
	}
	return err
}

// read returns a range of entries, or nil on error, and reports whether it has a configuration change.
func (r *Log) read(from, to uint64) (entries []raft.Log, hasConfig bool) {
	for i := from; i <= to; i++ {
		var e raft.Log
		if err := r.LogStore.GetLog(i, &e); err != nil {
			return nil, false
		}
		entries, hasConfig = append(entries, e), hasConfig || e.Type == raft.LogConfiguration
	}
	return entries, hasConfig
}

// haltIfFinal halts the server if a write failed after a deletion that cannot be undone. Raft would otherwise acknowledge entries behind
// a gap, or use a configuration that its log does not have.
func (r *Log) haltIfFinal(err error) {
	if err == nil || !r.final {
		return
	}
	err = fmt.Errorf("failed to replace Raft log entries; check the disk: %w", err)
	if r.Halt != nil {
		r.Halt(err)
	}
	r.Fence(err)
}

// Fence makes all later writes fail, and reports whether this is the first cause.
func (r *Log) Fence(cause error) bool { return r.fatal.CompareAndSwap(nil, &cause) }

// Fenced returns the first cause given to Fence, or nil.
func (r *Log) Fenced() error {
	if cause := r.fatal.Load(); cause != nil {
		return *cause
	}
	return nil
}

// StoreLog stores one entry.
func (r *Log) StoreLog(entry *raft.Log) error { return r.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries.
func (r *Log) StoreLogs(entries []*raft.Log) error {
	r.disk.beginWrite() // a compaction that hangs blocks the write here
	defer r.disk.endWrite()
	r.writes <- struct{}{}
	defer func() { <-r.writes }()
	if err := r.Fenced(); err != nil {
		return err
	}
	err := r.undo()
	if err == nil && r.newSnapshot.Load() {
		err = r.dropReplaced()
		r.newSnapshot.Store(err != nil)
	}
	if err == nil {
		err = r.clearLeftovers(entries[0].Index)
	}
	if err == nil {
		err = r.LogStore.StoreLogs(entries)
	}
	r.haltIfFinal(err)
	r.final = false
	switch {
	case err != nil:
		r.setTail(r.tail, true)
		if !r.stale {
			r.hide(entries[0].Index)
		}
	case len(r.tail) > 0 || r.hidden != 0:
		r.setTail(nil, false)
		r.hide(0)
	}
	if err != nil && entries[0].Type == raft.LogConfiguration {
		return fmt.Errorf("%w: %w", ErrConfigurationNotStored, err)
	}
	return err
}

// ErrConfigurationNotStored marks a failed write of a configuration change, which a leader's Raft uses regardless.
var ErrConfigurationNotStored = errors.New("configuration change was not written to the Raft log")

// dropReplaced deletes the entries up to the latest snapshot if they conflict with it. Raft skips that deletion if the log looks
// empty or cannot be read, and the next start would discard the whole log; see Store.align. The caller holds writes.
func (r *Log) dropReplaced() error {
	snapshots, err := r.snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return err
	}
	var e raft.Log
	switch err := r.LogStore.GetLog(snapshots[0].Index, &e); {
	case errors.Is(err, raft.ErrLogNotFound), err == nil && e.Term == snapshots[0].Term:
		return nil
	case err != nil:
		return err
	}
	first, err := r.FirstIndex()
	if err != nil {
		return err
	}
	return r.LogStore.DeleteRange(first, e.Index)
}

// clearLeftovers deletes leftover entries that would block an append at an index. The caller holds writes.
func (r *Log) clearLeftovers(from uint64) error {
	last, err := r.LastIndex()
	if err != nil || last == 0 || last+1 == from && !r.stale {
		return err
	}
	if last >= from { // left by a failed write
		return dropFrom(r.LogStore, from)
	}
	end, err := r.SnapshotIndex()
	if err != nil || end+1 < from {
		return err
	}
	if err := dropFrom(r.LogStore, 0); err != nil {
		return err
	}
	r.stale = false
	return nil
}

// undo writes truncated entries back. The caller holds writes.
func (r *Log) undo() error {
	if !r.torn {
		return nil
	}
	if err := r.clearLeftovers(r.tail[0].Index); err != nil { // old or replacement entries may remain
		return err
	}
	var entries []*raft.Log
	for i := range r.tail {
		entries = append(entries, &r.tail[i])
	}
	if err := r.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	r.hide(0)
	r.setTail(nil, false)
	return nil
}

// undoing reports whether truncated entries exist only in memory.
func (r *Log) undoing() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.torn
}
