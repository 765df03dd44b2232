package raftstore

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"lictor/raftstore/storage"
)

// Raft limits what it reads from the log by the number of entries only: 512 for each follower, and 128 batches of 512 in its queue to
// the FSM. It never looks at a command, though. So it gets large entries without their data, and the FSM and the transport load that
// data a chunk at a time.
//
// The limits leave 4 MiB of commands in a follower's batch and 24 MiB in the queue. Smaller entries are not read twice.
const (
	nearEntries      = 1024    // an entry is near if it is at most this far ahead of the FSM
	maxNearEntrySize = 8 << 10 // bytes
	maxFarEntrySize  = 256
	applyChunkBytes  = 4 << 20 // after which the FSM commits a part of a batch
)

// A deferringLog is the log as Raft sees it. GetLog omits large commands; see loadChunk.
type deferringLog struct {
	*storage.Log
	applied *storage.Progress
}

// GetLog implements raft.LogStore.
func (l deferringLog) GetLog(index uint64, into *raft.Log) error {
	if err := l.Log.GetLog(index, into); err != nil {
		return err
	}
	limit := maxNearEntrySize
	if index > l.applied.Index()+nearEntries {
		limit = maxFarEntrySize
	}
	if into.Type == raft.LogCommand && len(into.Data) > limit {
		into.Data = nil
	}
	return nil
}

// isDeferred reports whether an entry lacks its command. No command is empty.
func isDeferred(e *raft.Log) bool { return e.Type == raft.LogCommand && e.Data == nil }

// loadChunk returns the leading entries with their commands, up to and including the one with which they reach limit bytes. It does
// not modify entries, and fails if the log has lost or replaced one of them.
func loadChunk(log raft.LogStore, entries []*raft.Log, limit int) ([]*raft.Log, error) {
	chunk, size := make([]*raft.Log, 0, len(entries)), 0
	for _, e := range entries {
		if isDeferred(e) {
			stored := new(raft.Log)
			if err := log.GetLog(e.Index, stored); err != nil {
				return nil, fmt.Errorf("read Raft log entry %d: %w", e.Index, err)
			}
			if stored.Term != e.Term {
				return nil, fmt.Errorf("read Raft log entry %d: it was replaced in term %d", e.Index, stored.Term)
			}
			e = stored
		}
		chunk = append(chunk, e)
		size += len(e.Data) + len(e.Extensions)
		if size >= limit {
			break
		}
	}
	return chunk, nil
}

// A chunkingFSM applies the entries of a deferringLog in chunks of applyChunkBytes.
type chunkingFSM struct {
	*fsm
	node *Node
}

// Apply implements raft.FSM.
func (f chunkingFSM) Apply(entry *raft.Log) any { return f.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch implements raft.BatchingFSM.
func (f chunkingFSM) ApplyBatch(entries []*raft.Log) []any {
	// Results can refer to replaced values, so those without a caller are dropped. Raft reads only entries without a caller from the
	// log, and they precede all others.
	unclaimed := 0
	for i, e := range entries {
		if isDeferred(e) {
			unclaimed = i + 1
		}
	}
	results := make([]any, 0, len(entries))
	for len(results) < len(entries) {
		results = append(results, f.fsm.ApplyBatch(f.nextChunk(entries[len(results):]))...)
		clear(results[:min(len(results), unclaimed)])
	}
	return results
}

// loadRetry is the pause between attempts to read a committed entry.
const loadRetry = 100 * time.Millisecond

// nextChunk loads the next chunk. It retries for the disk timeout, because the WAL may be reopening. Then it fails the FSM, which
// halts the server instead of applying the returned entries.
func (f chunkingFSM) nextChunk(entries []*raft.Log) []*raft.Log {
	for start := time.Now(); f.failed == nil; {
		chunk, err := loadChunk(f.node.store.Logs, entries, applyChunkBytes)
		if err == nil {
			return chunk
		}
		if time.Since(start) >= f.node.diskTimeout || !f.node.sleep(loadRetry) {
			f.failed = fmt.Errorf("failed to apply a committed entry; check the disk: %w", err)
		}
	}
	return entries
}
