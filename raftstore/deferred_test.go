package raftstore

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/internal/test/kit/liveheap"
	"lictor/kv"
	"lictor/raftstore/storage"
)

// The servers share a process, so the heap includes the leader that sends the log and the follower that applies it.
func TestLargeLogIsNotLoadedAtOnce(t *testing.T) {
	const entries, size, limit = 80, 512 << 10, 20 << 20
	for name, ids := range map[string][]string{"replay": {"a"}, "follower catches up": {"a", "b", "c"}} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				var measure atomic.Bool
				var peak atomic.Int64
				c := newCluster(t, func(conf *Config) {
					conf.Dir, conf.SegmentSize = filepath.Join(dir, conf.ID), 16<<20
					conf.Schema.Applied = func(tx *state.Tx) {
						if measure.Load() && tx.Index()%16 == 0 {
							time.Sleep(time.Second) // Raft reads ahead as far as it can
							peak.Store(max(peak.Load(), liveheap.Bytes()))
						}
					}
				}, ids...)
				id := c.awaitLeader().ID
				if len(ids) > 1 {
					id = c.other(id).ID
					c.kill(id)
				}
				var last string
				for i := range entries {
					last = fmt.Sprint(i, strings.Repeat("x", size))
					c.put("key", last)
				}
				if len(ids) == 1 {
					c.kill(id)
				}
				time.Sleep(30 * time.Second) // Smaller batches that were started earlier have failed by then.
				before := liveheap.Bytes()
				measure.Store(true)
				c.start(id)
				c.await("the log is applied", func() bool { return value(c.server(id).Node, "key") == last })
				measure.Store(false)
				if peak.Load() == 0 || peak.Load()-before > limit {
					t.Errorf("applying a log of %d MiB takes the heap from %d MiB to %d MiB", entries*size>>20, before>>20, peak.Load()>>20)
				}
				c.requireConverged()
			})
		})
	}
}

// newChunkingFSM returns an FSM on a log in memory that holds a Put for each size, and the entries as Raft reads them.
func newChunkingFSM(t *testing.T, sizes ...int) (chunkingFSM, []*raft.Log) {
	t.Helper()
	schema := NewSchema(nil)
	db, err := state.Open(schema.Tables...)
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{Config: Config{diskTimeout: defaultDiskTimeout}, ctx: t.Context()}
	if n.store, err = storage.Open(&storage.Config{}); err != nil {
		t.Fatal(err)
	}
	f := &fsm{db: db, schema: schema, codec: NewCodec(schema.Commands), log: slog.New(slog.DiscardHandler), timers: newTimers(schema, nil)}
	var entries []*raft.Log
	for i, size := range sizes {
		data, err := f.codec.Encode(&kv.Put{Key: fmt.Sprint(i), Value: make([]byte, size)})
		if err != nil {
			t.Fatal(err)
		}
		index, read := uint64(i+1), new(raft.Log)
		if err := n.store.Logs.StoreLog(&raft.Log{Index: index, Term: 1, Data: data}); err != nil {
			t.Fatal(err)
		}
		if err := (deferringLog{n.store.Logs, &n.applied}).GetLog(index, read); err != nil {
			t.Fatal(err)
		}
		entries = append(entries, read)
	}
	return chunkingFSM{f, n}, entries
}

func TestEntriesFarAheadOfFSMAreDeferred(t *testing.T) {
	sizes := make([]int, 2*nearEntries)
	for i := range sizes {
		sizes[i] = 1 << 10
	}
	_, entries := newChunkingFSM(t, sizes...)
	for _, e := range entries {
		if isDeferred(e) != (e.Index > nearEntries) {
			t.Fatalf("entry %d has %d bytes", e.Index, len(e.Data))
		}
	}
}

func TestOnlyCallersGetResults(t *testing.T) {
	f, entries := newChunkingFSM(t, 1, applyChunkBytes, maxNearEntrySize, 1)
	results := f.ApplyBatch(entries)
	if fmt.Sprint(results) != "[<nil> <nil> <nil> {true <nil>}]" {
		t.Errorf("results: %v", results)
	}
	if size := kv.SizeOf(f.db.Read(), ""); size.Count != 4 || size.Bytes < applyChunkBytes+maxNearEntrySize {
		t.Errorf("stored %+v", size)
	}
}

func TestReplacedEntryIsNeitherSentNorApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, entries := newChunkingFSM(t, maxNearEntrySize, 1)
		entries[0].Term++
		if _, err := loadChunk(f.node.store.Logs, entries, maxAppendBytes); err == nil {
			t.Error("loaded the command of another term")
		}
		var halted error
		f.halt = func(err error) { halted = err }
		f.ApplyBatch(entries)
		if halted == nil || !f.db.IsEmpty() {
			t.Errorf("halted with %v; state is empty: %v", halted, f.db.IsEmpty())
		}
	})
}
