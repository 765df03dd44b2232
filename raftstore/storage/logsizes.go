package storage

import (
	"errors"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/retry"
)

// growthStep is how many appended bytes cause a signal on LogSizes.Grown.
const growthStep = 512 << 10

// LogSizes is a raft.LogStore that tracks the approximate size on disk of each entry. It takes eight bytes of memory per entry.
type LogSizes struct {
	raft.LogStore
	Grown chan struct{} // signaled after every growthStep bytes

	mu      sync.Mutex // guards the fields below
	first   uint64     // index of the first tracked entry
	offsets []int64    // entry first+i spans offsets[i] to offsets[i+1]; never empty
}

func newLogSizes(log raft.LogStore) *LogSizes {
	return &LogSizes{LogStore: log, Grown: make(chan struct{}, 1), offsets: []int64{0}}
}

func entrySize(e *raft.Log) int64 { return int64(len(e.Data) + len(e.Extensions) + entryOverhead) }

// load measures the existing entries, back to the last gap. An unreadable entry counts as empty, because Raft may never need it.
func (s *LogSizes) load(backend raft.LogStore) error {
	index, err := backend.LastIndex()
	if err != nil {
		return err
	}
	first, err := backend.FirstIndex()
	if err != nil {
		return err
	}
	offsets := []int64{0}
	for ; index >= max(1, first); index-- {
		var e raft.Log
		if errors.Is(backend.GetLog(index, &e), raft.ErrLogNotFound) {
			break
		}
		offsets = append(offsets, offsets[len(offsets)-1]-entrySize(&e))
	}
	slices.Reverse(offsets)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.first, s.offsets = index+1, offsets
	return nil
}

// StoreLog stores one entry.
func (s *LogSizes) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores consecutive entries.
func (s *LogSizes) StoreLogs(entries []*raft.Log) error {
	if err := s.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.position(entries[0].Index)
	if s.first+uint64(at) != entries[0].Index { // the log starts again after a snapshot
		s.first, at = entries[0].Index, 0
	}
	s.offsets = s.offsets[:at+1]
	end := s.offsets[at]
	for _, e := range entries {
		end += entrySize(e)
		s.offsets = append(s.offsets, end)
	}
	if end/growthStep != s.offsets[at]/growthStep {
		s.Signal()
	}
	return nil
}

// Signal wakes the reader of Grown. It does not block.
func (s *LogSizes) Signal() { retry.Wake(s.Grown) }

// DeleteRange compacts the head of the log or truncates its tail.
func (s *LogSizes) DeleteRange(from, to uint64) error {
	if err := s.LogStore.DeleteRange(from, to); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if next := s.position(to + 1); next < len(s.offsets)-1 {
		s.first, s.offsets = s.first+uint64(next), s.offsets[next:]
	} else {
		s.offsets = s.offsets[:s.position(from)+1]
	}
	return nil
}

// position returns the element of offsets at which an entry starts, or the nearest one. The caller holds mu.
func (s *LogSizes) position(index uint64) int {
	return int(min(max(index, s.first)-s.first, uint64(len(s.offsets)-1)))
}

// Between returns the bytes of the log's entries from one index to another, inclusive.
func (s *LogSizes) Between(from, to uint64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, s.offsets[s.position(to+1)]-s.offsets[s.position(from)])
}

// Cutoff returns the index up to which the log must be compacted so that the entries up to last take at most keep bytes.
// It returns 0 if they already do.
func (s *LogSizes) Cutoff(last uint64, keep int64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, _ := slices.BinarySearch(s.offsets, s.offsets[s.position(last+1)]-keep)
	if at == 0 {
		return 0
	}
	return s.first + uint64(at) - 1
}
