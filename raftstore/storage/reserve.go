package storage

import (
	"fmt"
	"math"
	"sync/atomic"
	"syscall"

	"github.com/hashicorp/raft"
)

// A volume tracks the free space of the file system that holds the Raft directory.
type volume struct {
	measure func() (bytes int64, known bool)
	segment int64 // WAL segment size in bytes

	free         atomic.Int64 // at the last refresh; math.MaxInt64 if unknown
	preallocated atomic.Bool  // the last WAL segment has its space already
}

func newVolume(c *Config) *volume {
	v := &volume{measure: c.FreeSpace, segment: int64(c.segmentSize())}
	if v.measure == nil {
		v.measure = func() (int64, bool) { return freeSpace(c.Dir) }
	}
	v.free.Store(math.MaxInt64)
	return v
}

// refresh measures the free space.
func (v *volume) refresh() (bytes int64, known bool) {
	if bytes, known = v.measure(); !known {
		bytes = math.MaxInt64
	}
	v.free.Store(bytes)
	return bytes, known
}

// FreeSpace returns the free bytes on the disk as of the last call of LogLimit, or later. It does not wait for the disk.
func (s *Store) FreeSpace() (bytes int64, known bool) {
	bytes = s.volume.free.Load()
	return bytes, bytes != math.MaxInt64
}

// CheckReserve fails with ENOSPC if more commands would take the last free space, which a snapshot needs. It does not wait for the disk.
//
// The reserve is one WAL segment, but at most the size of the committed entries, which is all that a snapshot can free. A server that
// starts on a full disk can therefore append until it learns the commit index.
func (s *Store) CheckReserve() error {
	free := s.volume.free.Load()
	if free >= s.volume.segment || s.commitIndex == nil || (s.wal != nil && s.volume.preallocated.Load()) {
		return nil
	}
	reserve := min(s.volume.segment, s.Sizes.Between(0, s.commitIndex()))
	if s.bolt != nil {
		reserve -= s.bolt.reusable()
	}
	if free >= reserve {
		return nil
	}
	return fmt.Errorf("the last %d MiB are reserved for a Raft snapshot: %w", free>>20, syscall.ENOSPC)
}

// A reservingLog is a raft.LogStore that refuses commands while Store.CheckReserve fails. Elections and membership changes continue.
// So does the first command of a term, which a new leader must apply before it serves reads.
type reservingLog struct {
	raft.LogStore
	store *Store
	term  uint64 // of the last stored command; Log serializes the writes
}

// StoreLog stores one entry.
func (l *reservingLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries.
func (l *reservingLog) StoreLogs(entries []*raft.Log) error {
	s := l.store
	if free, _ := s.FreeSpace(); free < ampleSpace {
		defer s.volume.refresh()
	}
	term, exempt := l.term, true
	for _, e := range entries {
		if e.Type == raft.LogCommand {
			term, exempt = e.Term, exempt && e.Term != term
		}
	}
	if !exempt && s.CheckReserve() != nil {
		s.volume.refresh()
		if err := s.CheckReserve(); err != nil {
			s.Sizes.Signal() // only a compaction helps
			return err
		}
	}
	err := l.LogStore.StoreLogs(entries)
	if err == nil {
		l.term = term
	}
	return err
}
