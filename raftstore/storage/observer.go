package storage

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A witness is a raft.LogStore that notes, as entries pass by, what Raft knows and does not tell: which index the newest
// configuration has, which a safe change of it has to name, and which entries never reach the state machine, for whose
// application nobody can wait.
type LogObserver struct {
	raft.LogStore
	newest  atomic.Pointer[Membership] // never nil after newLogObserver
	Started atomic.Bool                // Raft has read what there was when it started
	Stored  Progress                   // since the start

	mu       sync.Mutex  // guards what follows
	previous *Membership // what newest was before, for the case that its entry is taken back; Raft has one in doubt at most
	skipped  []uint64    // indexes of entries that the state machine does not see, ascending
}

func newLogObserver(store raft.LogStore) *LogObserver {
	w := &LogObserver{LogStore: store}
	w.newest.Store(&Membership{})
	return w
}

// GetLog reads an entry. Raft reads all of them when it starts, which is how configurations from before are noted.
func (w *LogObserver) GetLog(index uint64, into *raft.Log) error {
	err := w.LogStore.GetLog(index, into)
	if err == nil && into.Type == raft.LogConfiguration && !w.Started.Load() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.observe(into)
	}
	return err
}

// StoreLog stores one entry.
func (w *LogObserver) StoreLog(entry *raft.Log) error { return w.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries. Raft takes a configuration as soon as it is stored, committed or not.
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

// DeleteRange deletes entries: the oldest, which a snapshot has, or the newest, which another leader does not have.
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

// follow notes a configuration behind the newest one. It needs mu.
func (w *LogObserver) observe(entry *raft.Log) {
	if newest := w.newest.Load(); entry.Index > newest.Index {
		w.previous = newest
		w.newest.Store(NewMembership(entry.Index, raft.DecodeConfiguration(entry.Data)))
	}
}

// rollBack forgets a configuration that has this index or a later one. It needs mu.
func (w *LogObserver) rollBack(from uint64) {
	if w.newest.Load().Index >= from && w.previous != nil {
		w.newest.Store(w.previous)
		w.previous = nil
	}
}

// replace notes the configuration of a snapshot that takes the place of the log.
func (w *LogObserver) Replace(index uint64, c raft.Configuration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.previous = nil
	w.newest.Store(NewMembership(index, c))
}

// seen is the newest entry up to an index that the state machine gets to see.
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
