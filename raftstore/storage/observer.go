package storage

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A LogObserver is a raft.LogStore that tracks two things Raft does not expose: the index of the latest configuration, which
// a safe membership change must name, and the entries that never reach the FSM, which a read cannot wait for.
type LogObserver struct {
	raft.LogStore
	newest  atomic.Pointer[Membership] // never nil after newLogObserver
	Started atomic.Bool                // set once Raft has replayed the log
	Stored  Progress                   // the last stored index

	mu       sync.Mutex  // guards the fields below
	previous *Membership // restored if newest is truncated; at most one configuration is uncommitted
	skipped  []uint64    // indexes of entries that the state machine does not see, ascending
}

func newLogObserver(store raft.LogStore) *LogObserver {
	w := &LogObserver{LogStore: store}
	w.newest.Store(&Membership{})
	return w
}

// GetLog reads an entry, and records configurations and skipped entries while Raft replays the log.
func (w *LogObserver) GetLog(index uint64, into *raft.Log) error {
	err := w.LogStore.GetLog(index, into)
	if err != nil || into.Type == raft.LogCommand || w.Started.Load() {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if into.Type == raft.LogConfiguration {
		w.observe(into)
	} else if at, found := slices.BinarySearch(w.skipped, index); !found {
		w.skipped = slices.Insert(w.skipped, at, index)
	}
	return nil
}

// StoreLog stores one entry.
func (w *LogObserver) StoreLog(entry *raft.Log) error { return w.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries. A configuration takes effect when stored, before it is committed.
func (w *LogObserver) StoreLogs(entries []*raft.Log) error {
	if err := w.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	for _, e := range entries {
		switch e.Type {
		case raft.LogCommand:
		case raft.LogConfiguration:
			w.mu.Lock()
			w.rollBack(e.Index)
			w.observe(e)
			w.mu.Unlock()
		default:
			w.mu.Lock()
			w.skipped = append(w.skipped, e.Index)
			w.mu.Unlock()
		}
	}
	w.Stored.Set(entries[len(entries)-1].Index)
	return nil
}

// DeleteRange compacts the head of the log or truncates its tail.
func (w *LogObserver) DeleteRange(from, to uint64) error {
	first, err := w.LogStore.FirstIndex()
	if err != nil {
		return err
	}
	if err := w.LogStore.DeleteRange(from, to); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.skipped = slices.DeleteFunc(w.skipped, func(i uint64) bool { return from <= i && i <= to })
	if from > first {
		w.rollBack(from)
		w.Stored.Set(from - 1)
	}
	return nil
}

// observe records a newer configuration. The caller holds mu.
func (w *LogObserver) observe(entry *raft.Log) {
	if newest := w.newest.Load(); entry.Index > newest.Index {
		w.previous = newest
		w.newest.Store(NewMembership(entry.Index, raft.DecodeConfiguration(entry.Data)))
	}
}

// rollBack discards a configuration at or after an index. The caller holds mu.
func (w *LogObserver) rollBack(from uint64) {
	if w.newest.Load().Index >= from && w.previous != nil {
		w.newest.Store(w.previous)
		w.previous = nil
	}
}

// Replace records the configuration of a restored snapshot.
func (w *LogObserver) Replace(index uint64, c raft.Configuration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.previous = nil
	w.newest.Store(NewMembership(index, c))
}

// LastFSMIndex returns the last entry at or before index that reaches the FSM.
func (w *LogObserver) LastFSMIndex(index uint64) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := len(w.skipped) - 1; i >= 0 && w.skipped[i] >= index; i-- {
		if w.skipped[i] == index {
			index--
		}
	}
	return index
}

// Membership returns the latest Raft configuration, committed or not. It is never nil.
func (s *Store) Membership() *Membership { return s.Observer.newest.Load() }
