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

// A renewed is a write-ahead log that is opened anew when it has a full file at its end and could not begin the next one,
// as on a full disk. raft-wal tries that once, and would refuse every write from then on, even with room on the disk again.
// All that is in the full file is durable, so that opening it loses nothing.
//
// It is opened anew as well when a sync of the file at its end has failed. What was to be made durable then is dropped, which
// begins a new file, so that nothing is acknowledged any more that a later sync of the old file would have to vouch for.
//
// And so it is before the next write when a deletion has failed: raft-wal may have noted it on disk and not in memory, or have
// taken the file for sealed, and would write to one that the next start does not know.
type reopeningWAL struct {
	open func() (raft.LogStore, func() error, error)
	log  *slog.Logger

	needsReopen atomic.Bool // a deletion has failed since the log was opened

	mu     sync.RWMutex  // guards what follows; is held for writing while the log is opened
	store  raft.LogStore // nil if the last attempt to open it failed
	close  func() error
	tried  time.Time // when that was
	closed bool
}

func newReopeningWAL(log *slog.Logger, open func() (raft.LogStore, func() error, error)) (*reopeningWAL, error) {
	r := &reopeningWAL{open: open, log: log}
	var err error
	r.store, r.close, err = open()
	return r, err
}

var ErrNotOpen = errors.New("the log is not open: its disk failed")

// use calls do with the log.
func (r *reopeningWAL) use(do func(raft.LogStore) error) error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.store == nil {
		return ErrNotOpen
	}
	return do(r.store)
}

// ready tells whether the log is open, without waiting.
func (r *reopeningWAL) ready() bool {
	if !r.mu.TryRLock() {
		return false
	}
	defer r.mu.RUnlock()
	return r.store != nil
}

// read calls do with the log, which it opens if that failed before: a follower reads before it writes.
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

// write calls do with the log, unless that has to be opened anew first.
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

// GetLog reads an entry. It does not find those that were deleted from the beginning, some of which raft-wal would still read.
func (r *reopeningWAL) GetLog(index uint64, into *raft.Log) error {
	return r.read(func(s raft.LogStore) error {
		if first, err := s.FirstIndex(); err != nil || index < first {
			return cmp.Or(err, raft.ErrLogNotFound)
		}
		return s.GetLog(index, into)
	})
}

// DeleteRange deletes entries. They may be gone though it fails.
func (r *reopeningWAL) DeleteRange(from, to uint64) error {
	remove := func(s raft.LogStore) error { return s.DeleteRange(from, to) }
	err := r.write(remove)
	if errors.Is(err, ErrNotOpen) {
		if err := r.forceReopen(); err != nil {
			return fmt.Errorf("open the log anew: %w", err)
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
		return fmt.Errorf("begin a new file of the log: %w", err)
	}
	if err := dropFrom(r, entries[0].Index); err != nil {
		return fmt.Errorf("drop what could not be synced: %w", err)
	}
	return r.write(store)
}

// dropFrom deletes the entries from an index on, which were written in part or whole by an attempt that failed.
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

// reopenPause is how long readers leave a log alone that could not be opened.
const reopenPause = 250 * time.Millisecond

// reopen opens the log if it is not open, now and then.
func (r *reopeningWAL) reopen() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.store != nil:
		return nil
	case time.Since(r.tried) < reopenPause:
		return ErrNotOpen
	}
	return r.openLocked()
}

// renew closes the log, if it is open, and opens it.
func (r *reopeningWAL) forceReopen() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.store != nil {
		if err := r.close(); err != nil {
			r.log.Warn("could not close the log", "error", err)
		}
		r.store = nil
	}
	return r.openLocked()
}

// openLocked opens the log. It needs mu.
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
	r.log.Info("the log is open again after its disk failed")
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
