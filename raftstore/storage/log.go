package storage

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A follower replaces entries that its leader does not have: Raft deletes them, and stores others. If the disk fails in between, Raft 1.7 goes on
// as if nothing had been deleted. It would look for the entries that are gone with every call of a leader, and refuse the call, until it is
// started anew. A replacing log makes it true: the deletion is undone, in memory at once, and in the other log before anything else is
// written there.
//
// Raft goes on as well when it could not delete a log that a snapshot replaces, and when a write failed that is there in part or whole. Both would
// be in the way of what comes next, and are deleted before that is stored. What such a write has left cannot be read: Raft would take entries behind it
// without having seen the members in it, and the other log may lose it when it is opened anew.
type Log struct {
	raft.LogStore
	snapshots raft.SnapshotStore
	Halt      func(error)           // nil unless Raft runs on this log
	fatal     atomic.Pointer[error] // why writes are refused; see fence

	writes sync.Mutex // held to write to the other log, and guards what comes next
	final  bool       // what was deleted last cannot be undone
	stale  bool       // a snapshot has replaced the log, which is still there

	mu     sync.RWMutex // guards what follows
	tail   []raft.Log   // what was deleted last from the end of the log, until others are stored
	torn   bool         // they are to be there, and the other log may lack them
	hidden uint64       // from this index on the other log has what does not count; 0 if all does
}

// IsMonotonic makes Raft delete the log that a snapshot replaces. Else it would keep some of it for slow followers, which may be of another history.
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

// set notes what was deleted, and whether that is to be undone.
func (r *Log) set(tail []raft.Log, torn bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tail, r.torn = tail, torn && len(tail) > 0
}

// hide hides what a write that failed may have left, from an index on; 0 hides nothing.
func (r *Log) hide(from uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hidden = from
}

// DeleteRange deletes entries.
func (r *Log) DeleteRange(from, to uint64) error {
	r.writes.Lock()
	defer r.writes.Unlock()
	if err := r.Fenced(); err != nil {
		return err
	}
	first, err := r.FirstIndex()
	if err != nil || first == 0 && !r.torn { // raft.InmemStore would take an empty log for an endless one from then on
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
	tail, members := r.read(from, to)
	r.final = tail == nil
	err = r.LogStore.DeleteRange(from, to)
	r.check(err)
	r.final = err == nil && (tail == nil || members) // Raft takes back the changes of members
	r.set(tail, err != nil)
	return err
}

// snapshotted is the last entry that the newest snapshot has; 0 if there is none.
func (r *Log) SnapshotIndex() (uint64, error) {
	have, err := r.snapshots.List()
	if err != nil || len(have) == 0 {
		return 0, err
	}
	return have[0].Index, nil
}

// compact deletes what a snapshot has up to its end, and nothing behind that, which Raft takes to be there even if it has asked to delete all. It needs
// writes.
func (r *Log) compact(from, to, end uint64) error {
	last, err := r.LastIndex()
	if err != nil {
		return err
	}
	if r.torn {
		rest := slices.DeleteFunc(slices.Clone(r.tail), func(e raft.Log) bool { return e.Index <= end })
		r.set(rest, true)
	}
	err = r.LogStore.DeleteRange(from, min(to, end))
	if r.stale = err != nil && end >= last; r.stale {
		r.hide(1) // or entries behind it would be taken for what follows the snapshot
	}
	return err
}

// read reads entries that are about to be deleted, and tells whether changes of the cluster's members are among them. It returns none if one cannot
// be read.
func (r *Log) read(from, to uint64) (entries []raft.Log, members bool) {
	for i := from; i <= to; i++ {
		var e raft.Log
		if err := r.LogStore.GetLog(i, &e); err != nil {
			return nil, false
		}
		entries, members = append(entries, e), members || e.Type == raft.LogConfiguration
	}
	return entries, members
}

// check halts the server if a write failed after a deletion that cannot be undone. Raft would otherwise acknowledge entries behind
// a gap, or use a configuration that its log does not have.
func (r *Log) check(err error) {
	if err == nil || !r.final {
		return
	}
	err = fmt.Errorf("failed to replace Raft log entries; check the disk: %w", err)
	if r.Halt != nil {
		r.Halt(err)
	}
	r.Fence(err)
}

// fence makes all later writes fail, and reports whether this is the first cause.
func (r *Log) Fence(cause error) bool { return r.fatal.CompareAndSwap(nil, &cause) }

// fenced returns the first cause given to fence, or nil.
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
	r.writes.Lock()
	defer r.writes.Unlock()
	if err := r.Fenced(); err != nil {
		return err
	}
	err := r.undo()
	if err == nil {
		err = r.clear(entries[0].Index)
	}
	if err == nil {
		err = r.LogStore.StoreLogs(entries)
	}
	r.check(err)
	r.final = false
	switch {
	case err != nil:
		r.set(r.tail, true)
		if !r.stale {
			r.hide(entries[0].Index)
		}
	case len(r.tail) > 0 || r.hidden != 0:
		r.set(nil, false)
		r.hide(0)
	}
	if err != nil && entries[0].Type == raft.LogConfiguration {
		return fmt.Errorf("%w: %w", ErrConfigurationNotStored, err)
	}
	return err
}

// ErrConfigurationNotStored tells that a change of the members could not be stored. The Raft of a leader goes by it all the same.
var ErrConfigurationNotStored = errors.New("the change of the members is not in the log")

// clear deletes what is in the way of entries from an index on. It needs writes.
func (r *Log) clear(from uint64) error {
	last, err := r.LastIndex()
	if err != nil || last == 0 || last+1 == from && !r.stale {
		return err
	}
	if last >= from { // a write has left it that failed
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

// undo writes entries again whose deletion is to be undone. It needs writes.
func (r *Log) undo() error {
	if !r.torn {
		return nil
	}
	if err := r.clear(r.tail[0].Index); err != nil { // some are left, or some of what was to take their place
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
	r.set(nil, false)
	return nil
}

// undoing tells whether entries are there in memory alone.
func (r *Log) undoing() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.torn
}
