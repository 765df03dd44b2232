package storage

import (
	"context"
	"fmt"
	"maps"
	"math"

	"github.com/hashicorp/raft"
)

const (
	baseRetention    = 1 << 30   // bytes of log that may be retained, however small the snapshot
	retentionReserve = 128 << 20 // free space for new entries: two WAL segments
	sizeBlock        = 256       // entries per cached size
)

// RetentionBudget returns how many bytes of log may be retained for followers, given that retained bytes are on the disk already.
func (s *Store) RetentionBudget(retained int64) int64 {
	if s.files == nil {
		return baseRetention
	}
	available := int64(math.MaxInt64)
	if free, known := freeSpace(s.files.dir); known {
		available = free + retained
	}
	return retentionBudget(s.files.expectedSize.Load(), available)
}

// retentionBudget grows with the snapshot, whose transfer then takes longer. It leaves space for snapshots and new entries.
func retentionBudget(snapshot, available int64) int64 {
	return max(0, min(max(baseRetention, 4*snapshot), (available-2*snapshot-retentionReserve)/2))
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

// A SizeCache measures ranges of committed entries, and reads each entry once. It takes four bytes per entry until the log is
// compacted. The zero value is empty. It is not safe for concurrent use.
type SizeCache struct {
	blocks map[uint64]*[sizeBlock]uint32 // by index / sizeBlock; 0 means not read
}

// Measure returns the approximate bytes on disk of the entries from one index to another, inclusive.
func (c *SizeCache) Measure(ctx context.Context, log raft.LogStore, from, to uint64) (total int64, err error) {
	first, err := log.FirstIndex()
	if err != nil {
		return 0, err
	}
	if c.blocks == nil {
		c.blocks = map[uint64]*[sizeBlock]uint32{}
	}
	maps.DeleteFunc(c.blocks, func(number uint64, _ *[sizeBlock]uint32) bool { return number < first/sizeBlock })
	for number := from / sizeBlock; number <= to/sizeBlock && ctx.Err() == nil; number++ {
		block := c.blocks[number]
		if block == nil {
			block = new([sizeBlock]uint32)
			c.blocks[number] = block
		}
		for i := max(from, number*sizeBlock); i <= to && i/sizeBlock == number; i++ {
			size := &block[i%sizeBlock]
			if *size == 0 {
				var e raft.Log
				if err := log.GetLog(i, &e); err != nil {
					return 0, fmt.Errorf("read Raft log entry %d: %w", i, err)
				}
				*size = uint32(len(e.Data) + len(e.Extensions) + entryOverhead)
			}
			total += int64(*size)
		}
	}
	return total, ctx.Err()
}
