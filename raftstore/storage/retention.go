package storage

import (
	"context"
	"math"
)

const (
	baseRetention    = 1 << 30   // bytes of log that may be retained, however small the snapshot
	retentionReserve = 128 << 20 // free space for new entries: two WAL segments
	smallLogLimit    = 16 << 20  // bytes of log on a disk that lacks the retentionReserve
	minLogLimit      = 1 << 20

	// The most that one step of a compaction deletes.
	compactionEntries = 8192
	compactionBytes   = 64 << 20
)

// RetentionBudget returns how many bytes of log may be retained for followers, given that retained bytes are on the disk already.
func (s *Store) RetentionBudget(retained int64) int64 { return retentionBudget(s.capacity(retained)) }

// LogLimit returns the size at which the log is compacted, given its current size.
func (s *Store) LogLimit(size int64) int64 { return logLimit(s.capacity(size)) }

// NeededSpace returns the free bytes that compaction tries to preserve for snapshots and new entries.
func (s *Store) NeededSpace() int64 {
	if s.files == nil {
		return 0
	}
	return neededSpace(s.files.expectedSize.Load())
}

func neededSpace(snapshot int64) int64 { return 2*snapshot + retentionReserve }

// capacity returns the expected size of a snapshot, and the free space that the disk would have without used bytes.
func (s *Store) capacity(used int64) (snapshot, available int64) {
	if s.files == nil {
		return 0, math.MaxInt64
	}
	available, known := s.volume.refresh()
	if known {
		available += used
	}
	return s.files.expectedSize.Load(), available
}

// logLimit leaves space for the followers' budget, and for a state that grows by the whole log. The lower bounds keep a server on a
// nearly full disk from taking a snapshot after every write.
func logLimit(snapshot, available int64) int64 {
	return max(retentionBudget(snapshot, available)/2, min(smallLogLimit, available/8), snapshot/8, minLogLimit)
}

// retentionBudget grows with the snapshot, whose transfer then takes longer. It leaves space for snapshots and new entries.
func retentionBudget(snapshot, available int64) int64 {
	return max(0, min(max(baseRetention, 4*snapshot), (available-neededSpace(snapshot))/2))
}

// Compact is Log.Compact in steps, so that appends need not wait long and BoltDB needs little space for each transaction.
// It stops early if ctx ends.
func (s *Store) Compact(ctx context.Context, first, upTo uint64) error {
	defer s.volume.refresh()
	for first <= upTo && ctx.Err() == nil {
		end := min(upTo, first+compactionEntries-1)
		for end > first && s.Sizes.Between(first, end) > compactionBytes {
			end = first + (end-first)/2
		}
		if err := s.Logs.Compact(end); err != nil {
			return err
		}
		first = end + 1
	}
	return nil
}

// Compact deletes the entries up to an index, as far as a snapshot covers them. Unlike DeleteRange it never deletes the last
// entry, so it is safe while Raft truncates or replaces the log.
func (r *Log) Compact(upTo uint64) error {
	r.writes <- struct{}{}
	defer func() { <-r.writes }()
	if err := r.Fenced(); err != nil {
		return err
	}
	first, err := r.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := r.LastIndex()
	if err != nil {
		return err
	}
	covered, err := r.SnapshotIndex()
	if upTo = min(upTo, covered, last-1); err != nil || upTo < first {
		return err
	}
	return r.LogStore.DeleteRange(first, upTo)
}
