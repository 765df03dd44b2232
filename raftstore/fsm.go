package raftstore

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/sys/gctune"
	"lictor/internal/state"
	"lictor/raftstore/storage"
)

// fsm applies the log to the state. Raft calls it from one goroutine, except for a snapshot's Persist.
type fsm struct {
	db     *state.DB
	codec  *Codec
	log    *slog.Logger
	schema *Schema
	timers *timers
	// applied and observer are nil during outage recovery.
	applied  *storage.Progress
	observer *storage.LogObserver
	restores atomic.Int64 // number of snapshot restores so far

	checkpoints *checkpoints // may be nil
	panics      int          // recovered so far

	// failed is set at the first entry that cannot be decoded. Skipping it would make this server diverge, so nothing is applied
	// and no snapshot is taken from then on.
	failed error
	halt   func(error) // may be nil

	checkSpace func(measure func() (int64, error)) error // see storage.Store.EnsureSpaceFor; may be nil
}

// An applyResult is the result of one command, as returned through a Raft future.
type applyResult struct {
	value any
	err   error
}

// Apply applies one entry.
func (f *fsm) Apply(entry *raft.Log) any { return f.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch applies entries in one transaction, so that a batch costs one commit and one watch notification. A command that can
// fail after partial changes gets its own transaction.
func (f *fsm) ApplyBatch(entries []*raft.Log) []any {
	results := make([]any, len(entries))
	for start := 0; start < len(entries); {
		n, ok := f.applyGroup(entries[start:], results[start:])
		if !ok { // a command panicked: retry one by one, so that only that command fails
			before := f.panics
			for i := range n {
				if entry := entries[start+i]; entry.Type == raft.LogCommand {
					results[start+i] = f.applyIsolated(f.decode(entry))
				}
			}
			if f.panics == before { // it panicked only as part of the batch
				f.countPanic()
			}
		}
		start += n
	}
	if f.applied != nil && f.failed == nil {
		f.applied.Set(entries[len(entries)-1].Index)
	}
	return results
}

func (f *fsm) countPanic() {
	f.panics++
	f.timers.panics.Inc()
}

// applyGroup applies entries in one transaction, up to the first that needs its own, and returns how many it consumed. If a command
// panics, the transaction is rolled back and ok is false.
func (f *fsm) applyGroup(entries []*raft.Log, results []any) (n int, ok bool) {
	var tx *state.Tx
	var clock stopwatch
	defer func() {
		if p := recover(); p != nil {
			f.log.Error("command panicked; applying its batch one entry at a time", "panic", p)
			if tx != nil {
				tx.Abort()
			}
			n, ok = max(n, 1), false
		}
	}()
	for i, entry := range entries {
		if entry.Type != raft.LogCommand {
			n = i + 1
			continue
		}
		d := f.decode(entry)
		if _, isolated := d.cmd.(state.Isolated); isolated || d.err != nil || isCheckpoint(d.cmd) {
			if i == 0 {
				results[0] = f.applyIsolated(d)
				return 1, true
			}
			break
		}
		n = i + 1
		if tx == nil {
			tx = f.db.Write(entry.Index)
			clock.lap()
		}
		tx.Advance(entry.Index)
		tx.SetOrigin(d.origin)
		results[i] = f.run(tx, d.cmd)
		f.schema.Applied(tx)
		f.timers.observeApply(d.kind.ID, d.cmd, clock.lap())
	}
	if tx != nil {
		tx.Commit()
	}
	return n, true
}

// A decodedEntry is the command of a log entry, or the error from decoding it.
type decodedEntry struct {
	index  uint64
	kind   *Command
	cmd    state.Command
	origin state.Origin
	err    error
}

// decode returns the command of an entry. It never panics, and fails for every entry once f.failed is set.
func (f *fsm) decode(entry *raft.Log) (d decodedEntry) {
	d = decodedEntry{index: entry.Index, err: f.failed}
	if d.err != nil {
		return d
	}
	defer func() {
		if p := recover(); p != nil {
			d.err = fmt.Errorf("decode command: %v", p)
		}
	}()
	d.kind, d.cmd, d.err = f.codec.decode(entry.Data, &d.origin)
	return d
}

func (f *fsm) run(tx *state.Tx, cmd state.Command) applyResult {
	value, err := f.schema.Cascades.Apply(tx, cmd)
	return applyResult{value, err}
}

// applyIsolated applies one entry in its own transaction, which is rolled back if the command fails.
func (f *fsm) applyIsolated(d decodedEntry) (result applyResult) {
	if d.err != nil {
		if f.failed == nil {
			f.failed = fmt.Errorf("failed to apply Raft log entry %d; run the same version as the other servers: %w", d.index, d.err)
		}
		if f.halt != nil {
			f.halt(f.failed)
		}
		return applyResult{err: state.ErrOutcomeUnknown} // It is committed, and other servers may apply it.
	}
	start := time.Now()
	defer func() { f.timers.observeApply(d.kind.ID, d.cmd, time.Since(start)) }()
	tx := f.db.Write(d.index)
	tx.SetOrigin(d.origin)
	defer func() {
		if p := recover(); p != nil {
			tx.Abort()
			f.countPanic()
			f.log.Error("command panicked and was rolled back", "index", d.index, "command", fmt.Sprintf("%T", d.cmd), "panic", p)
			result = applyResult{err: fmt.Errorf("internal error in %T", d.cmd)}
		}
	}()
	result = f.run(tx, d.cmd)
	if result.err != nil {
		tx.Abort()
		return result
	}
	f.schema.Applied(tx)
	tx.Commit()
	if isCheckpoint(d.cmd) {
		f.checkpoints.capture(d.index, f.db)
		result.value = d.index
	}
	return result
}

// Snapshot captures the current state. Raft persists it while later entries are applied.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.failed != nil {
		return nil, f.failed
	}
	restores := f.restores.Load()
	return fsmSnapshot{f.db.Snapshot(), f.timers, func() bool { return f.restores.Load() != restores }, f.checkpoints.lineageRecorder(), f.checkSpace}, nil
}

// Restore replaces the state with a snapshot. Except during outage recovery, r must be or wrap a storage.SnapshotReader.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	f.restores.Add(1)
	if !f.db.IsEmpty() {
		done := gctune.ConserveMemory()
		defer func() { go done() }() // writes need not wait until the old state is freed
	}
	checksum := crc32.NewIEEE()
	if err := f.db.Restore(io.TeeReader(r, checksum)); err != nil {
		return err
	}
	if f.applied == nil {
		return nil
	}
	for {
		if reader, ok := r.(storage.SnapshotReader); ok {
			f.observer.Replace(reader.Meta.ConfigurationIndex, reader.Meta.Configuration)
			f.checkpoints.restored(reader.Meta, checksum.Sum32())
			f.applied.Set(reader.Meta.Index)
			return nil
		}
		wrapped, ok := r.(raft.ReadCloserWrapper)
		if !ok {
			return errors.New("restore snapshot: metadata is missing")
		}
		r = wrapped.WrappedReadCloser()
	}
}

type fsmSnapshot struct {
	*state.Snapshot
	timers        *timers
	superseded    func() bool
	recordLineage func(snapshotID string)
	checkSpace    func(measure func() (int64, error)) error // may be nil
}

// errSuperseded fails a snapshot that overlaps a restore. Raft would treat the older snapshot as the latest, find no log entries
// after it, and send the restored one again and again to followers that have it.
var errSuperseded = errors.New("snapshot superseded by a concurrent restore")

// Persist streams the snapshot to the sink.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if s.superseded() {
		return errors.Join(errSuperseded, sink.Cancel())
	}
	if s.checkSpace != nil {
		if err := s.checkSpace(func() (int64, error) { return s.WriteTo(io.Discard) }); err != nil {
			return errors.Join(err, sink.Cancel())
		}
	}
	defer s.timers.persist.Since(time.Now())
	if _, err := s.WriteTo(sink); err != nil {
		sink.Cancel()
		return fmt.Errorf("write the snapshot: %w", err)
	}
	if err := sink.Close(); err != nil {
		return err
	}
	if s.superseded() {
		return errSuperseded
	}
	s.recordLineage(sink.ID())
	return nil
}

// Release does nothing: the garbage collector frees the captured state.
func (fsmSnapshot) Release() {}
