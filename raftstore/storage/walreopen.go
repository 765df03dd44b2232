package storage

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

// A reopeningWAL reopens raft-wal after errors that it does not recover from:
//
//   - Creating the next segment failed. raft-wal tries only once. The full segment is durable, so nothing is lost.
//   - An fsync failed. The unsynced entries are truncated, which starts a new segment.
//   - A deletion failed. The metadata in memory and on disk may differ, and a restart could lose later writes.
type reopeningWAL struct {
	open func() (raft.LogStore, func() error, error)
	log  *slog.Logger

	needsReopen atomic.Bool // a deletion has failed since the log was opened

	mu     sync.RWMutex  // guards the fields below; is held for writing while the log is opened
	store  raft.LogStore // nil if the last attempt to open it failed
	close  func() error
	tried  time.Time // time of the last attempt
	closed bool
}

func newReopeningWAL(log *slog.Logger, open func() (raft.LogStore, func() error, error)) (*reopeningWAL, error) {
	r := &reopeningWAL{open: open, log: log}
	var err error
	r.store, r.close, err = open()
	return r, err
}

// ErrNotOpen is returned while the WAL cannot be reopened.
var ErrNotOpen = errors.New("the WAL is closed after a disk error")

// use calls do with the log.
func (r *reopeningWAL) use(do func(raft.LogStore) error) error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.store == nil {
		return ErrNotOpen
	}
	return do(r.store)
}

// ready reports whether the log is open, without waiting.
func (r *reopeningWAL) ready() bool {
	if !r.mu.TryRLock() {
		return false
	}
	defer r.mu.RUnlock()
	return r.store != nil
}

// read calls do, reopening the log if necessary: a follower reads before it writes.
func (r *reopeningWAL) read(do func(raft.LogStore) error) error {
	err := r.use(do)
	if !errors.Is(err, ErrNotOpen) {
		return err
	}
	if err := r.reopen(); err != nil {
		return err
	}
	return r.use(do)
}

// write calls do, or returns ErrNotOpen if the log must be reopened.
func (r *reopeningWAL) write(do func(raft.LogStore) error) error {
	if r.needsReopen.Load() {
		return ErrNotOpen
	}
	return r.use(do)
}

// IsMonotonic tells Raft that there are no gaps.
func (r *reopeningWAL) IsMonotonic() bool { return true }

// FirstIndex is the index of the first entry, or 0.
func (r *reopeningWAL) FirstIndex() (index uint64, err error) {
	err = r.read(func(s raft.LogStore) error { index, err = s.FirstIndex(); return err })
	return index, err
}

// LastIndex is the index of the last entry, or 0.
func (r *reopeningWAL) LastIndex() (index uint64, err error) {
	err = r.read(func(s raft.LogStore) error { index, err = s.LastIndex(); return err })
	return index, err
}

// GetLog reads an entry. It hides compacted entries that raft-wal would still return.
func (r *reopeningWAL) GetLog(index uint64, into *raft.Log) error {
	return r.read(func(s raft.LogStore) error {
		if first, err := s.FirstIndex(); err != nil || index < first {
			return cmp.Or(err, raft.ErrLogNotFound)
		}
		return s.GetLog(index, into)
	})
}

// DeleteRange deletes entries. They may be deleted even if it fails.
func (r *reopeningWAL) DeleteRange(from, to uint64) error {
	remove := func(s raft.LogStore) error { return s.DeleteRange(from, to) }
	err := r.write(remove)
	if errors.Is(err, ErrNotOpen) {
		if err := r.forceReopen(); err != nil {
			return fmt.Errorf("reopen the WAL: %w", err)
		}
		err = r.write(remove)
	}
	if err != nil {
		r.needsReopen.Store(true)
	}
	return err
}

// StoreLog stores an entry.
func (r *reopeningWAL) StoreLog(entry *raft.Log) error { return r.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries.
func (r *reopeningWAL) StoreLogs(entries []*raft.Log) error {
	store := func(s raft.LogStore) error { return s.StoreLogs(entries) }
	err := r.write(store)
	if !errors.Is(err, types.ErrSealed) && !errors.Is(err, ErrNotOpen) && !errors.Is(err, errUnsynced) {
		return err
	}
	if err := r.forceReopen(); err != nil {
		return fmt.Errorf("start a new WAL segment: %w", err)
	}
	if err := dropFrom(r, entries[0].Index); err != nil {
		return fmt.Errorf("truncate unsynced entries: %w", err)
	}
	return r.write(store)
}

// dropFrom deletes all entries from an index on.
func dropFrom(s raft.LogStore, index uint64) error {
	first, err := s.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.LastIndex()
	if err != nil || last < index {
		return err
	}
	return s.DeleteRange(max(first, index), last)
}

// ReopenPause is the minimum time between reopen attempts by readers.
const ReopenPause = 250 * time.Millisecond

// reopen opens a closed log, at most once per ReopenPause.
func (r *reopeningWAL) reopen() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.store != nil:
		return nil
	case time.Since(r.tried) < ReopenPause:
		return ErrNotOpen
	}
	return r.openLocked()
}

// forceReopen closes and opens the log.
func (r *reopeningWAL) forceReopen() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.store != nil {
		if err := r.close(); err != nil {
			r.log.Warn("failed to close the WAL", "error", err)
		}
		r.store = nil
	}
	return r.openLocked()
}

// openLocked opens the log. The caller holds mu.
func (r *reopeningWAL) openLocked() error {
	if r.closed {
		return ErrNotOpen
	}
	r.tried = time.Now()
	store, closer, err := r.open()
	if err != nil {
		return err
	}
	r.store, r.close = store, closer
	r.needsReopen.Store(false)
	r.log.Info("reopened the WAL after a disk error")
	return nil
}

func (r *reopeningWAL) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.store == nil {
		return nil
	}
	r.store = nil
	return r.close()
}
