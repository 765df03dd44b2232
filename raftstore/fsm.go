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

	"lictor/internal/state"
	"lictor/internal/sys/gctune"
	"lictor/raftstore/storage"
)

// fsm applies the log to the state. Raft calls it from one goroutine, except for the Persist of a snapshot.
type fsm struct {
	db     *state.DB
	codec  *Codec
	log    *slog.Logger
	schema *Schema
	times  *durations
	// reached and members are nil where nobody takes part yet.
	reached  *storage.Progress
	members  *storage.LogObserver
	restores atomic.Int64 // how often the state was replaced

	checkpoints *checkpoints // may be nil
	panics      int          // recovered so far

	// failed is set at the first entry that cannot be decoded. Skipping it would make this server diverge, so nothing is applied
	// and no snapshot is taken from then on.
	failed error
	halt   func(error) // may be nil
}

// applied is the answer of one command, as it travels through a raft future.
type applied struct {
	value any
	err   error
}

// Apply applies one entry.
func (f *fsm) Apply(entry *raft.Log) any { return f.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch applies entries in one transaction, so that a batch costs one commit and one wake-up. Commands that may
// fail half-way get a transaction of their own.
func (f *fsm) ApplyBatch(entries []*raft.Log) []any {
	answers := make([]any, len(entries))
	for at := 0; at < len(entries); {
		n, ok := f.together(entries[at:], answers[at:])
		if !ok { // one of them panicked: find it, and keep the others
			before := f.panics
			for i := range n {
				if entry := entries[at+i]; entry.Type == raft.LogCommand {
					answers[at+i] = f.alone(entry)
				}
			}
			if f.panics == before { // it panicked only as part of the batch
				f.countPanic()
			}
		}
		at += n
	}
	if f.reached != nil && f.failed == nil {
		f.reached.Set(entries[len(entries)-1].Index)
	}
	return answers
}

func (f *fsm) countPanic() {
	f.panics++
	f.times.panics.Inc()
}

// together applies entries up to the first one that has to be alone, and tells how many that were. If one panics
// nothing is changed and ok is false.
func (f *fsm) together(entries []*raft.Log, answers []any) (n int, ok bool) {
	var tx *state.Tx
	var clock lap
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
		var origin state.Origin
		kind, cmd, err := f.decode(entry, &origin)
		if _, isolated := cmd.(state.Isolated); isolated || err != nil || isCheckpoint(cmd) {
			if i == 0 {
				answers[0] = f.alone(entry)
				return 1, true
			}
			break
		}
		n = i + 1
		if tx == nil {
			tx = f.db.Write(entry.Index)
			clock.end()
		}
		tx.Advance(entry.Index)
		tx.SetOrigin(origin)
		answers[i] = f.run(tx, cmd)
		f.schema.Applied(tx)
		f.times.applied(kind.ID, cmd, clock.end())
	}
	if tx != nil {
		tx.Commit()
	}
	return n, true
}

// decode returns the command of an entry. It never panics, and fails for every entry once f.failed is set.
func (f *fsm) decode(entry *raft.Log, origin *state.Origin) (kind *Command, cmd state.Command, err error) {
	if f.failed != nil {
		return nil, nil, f.failed
	}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("decode command: %v", p)
		}
	}()
	return f.codec.decode(entry.Data, origin)
}

func (f *fsm) run(tx *state.Tx, cmd state.Command) applied {
	value, err := cmd.Apply(tx)
	f.schema.Cascade(tx)
	return applied{value, err}
}

// alone applies one entry in a transaction of its own, which is undone if the command fails.
func (f *fsm) alone(entry *raft.Log) (answer applied) {
	var origin state.Origin
	kind, cmd, err := f.decode(entry, &origin)
	if err != nil {
		if f.failed == nil {
			f.failed = fmt.Errorf("failed to apply Raft log entry %d; run the same version as the other servers: %w", entry.Index, err)
		}
		if f.halt != nil {
			f.halt(f.failed)
		}
		return applied{err: state.ErrUncertain} // It is committed, and other servers may apply it.
	}
	begun := time.Now()
	defer func() { f.times.applied(kind.ID, cmd, time.Since(begun)) }()
	tx := f.db.Write(entry.Index)
	tx.SetOrigin(origin)
	defer func() {
		if p := recover(); p != nil {
			tx.Abort()
			f.countPanic()
			f.log.Error("command panicked and was rolled back", "index", entry.Index, "command", fmt.Sprintf("%T", cmd), "panic", p)
			answer = applied{err: fmt.Errorf("internal error in %T", cmd)}
		}
	}()
	answer = f.run(tx, cmd)
	if answer.err != nil {
		tx.Abort()
		return answer
	}
	f.schema.Applied(tx)
	tx.Commit()
	if isCheckpoint(cmd) {
		f.checkpoints.capture(entry.Index, f.db)
		answer.value = entry.Index
	}
	return answer
}

// Snapshot takes the state of this moment; it is written while later entries are applied.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.failed != nil {
		return nil, f.failed
	}
	restores := f.restores.Load()
	return fsmSnapshot{f.db.Snapshot(), f.times, func() bool { return f.restores.Load() != restores }, f.checkpoints.lineageRecorder()}, nil
}

// Restore replaces the state by that of a snapshot from a described store.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	f.restores.Add(1)
	if !f.db.Untouched() {
		done := gctune.Spare()
		defer func() { go done() }() // writes need not wait until the old state is freed
	}
	checksum := crc32.NewIEEE()
	if err := f.db.Restore(io.TeeReader(r, checksum)); err != nil {
		return err
	}
	if f.reached == nil {
		return nil
	}
	for {
		if d, ok := r.(storage.SnapshotReader); ok {
			f.members.Replace(d.Meta.ConfigurationIndex, d.Meta.Configuration)
			f.checkpoints.restored(d.Meta, checksum.Sum32())
			f.reached.Set(d.Meta.Index)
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
	times         *durations
	overtaken     func() bool
	recordLineage func(snapshotID string)
}

// errOvertaken is why a snapshot does not count that was written while a newer one was restored. Raft would go by the older one, find nothing in the log
// behind it, and send the restored one to followers that have it, again and again.
var errOvertaken = errors.New("snapshot superseded by a concurrent restore")

// Persist streams the snapshot to the sink.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if s.overtaken() {
		return errors.Join(errOvertaken, sink.Cancel())
	}
	defer s.times.persist.Since(time.Now())
	if _, err := s.WriteTo(sink); err != nil {
		sink.Cancel()
		return fmt.Errorf("write the snapshot: %w", err)
	}
	if err := sink.Close(); err != nil {
		return err
	}
	if s.overtaken() {
		return errOvertaken
	}
	s.recordLineage(sink.ID())
	return nil
}

// Release does nothing: what is no longer referred to is collected.
func (fsmSnapshot) Release() {}
