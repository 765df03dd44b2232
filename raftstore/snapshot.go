package raftstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/tinylib/msgp/msgp"

	"lictor/internal/acl"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
	"lictor/internal/sys/gctune"
)

// Save streams an archive of the whole state and returns the index it is of. Unless stale is allowed only the leader
// answers. Before is called once nothing can fail any more but the writing, with that index.
func (s *Service) Save(ctx context.Context, az acl.Authorizer, opts state.ReadOptions, w io.Writer, before func(index uint64, meta state.ReadMeta)) error {
	if err := acl.Require(az, acl.ACL, "", acl.Write); err != nil {
		return err
	}
	fresh, err := s.Node.Fresh(ctx, opts)
	if err != nil {
		return err
	}
	if err := acl.Current(az); err != nil {
		return err
	}
	meta, content, err := s.Node.snapshots.newest()
	if err != nil {
		return err
	}
	defer content.Close()
	before(meta.Index, fresh)
	return snapshot.Write(w, meta, meta.Size, content)
}

// A snapshotter takes snapshots on demand.
type snapshotter struct{ node *Node }

// newest takes a snapshot now, or the last one if nothing has been written since.
func (s *snapshotter) newest() (*raft.SnapshotMeta, io.ReadCloser, error) {
	future := s.node.raft.Snapshot()
	err := future.Error()
	if err == nil {
		return future.Open()
	}
	if !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil, nil, fmt.Errorf("take a snapshot: %w", err)
	}
	have, err := s.node.store.Snapshots.List()
	if err != nil {
		return nil, nil, fmt.Errorf("list the snapshots: %w", err)
	}
	if len(have) == 0 {
		return nil, nil, errors.New("no snapshot is available: no Raft entry has been applied yet")
	}
	return s.node.store.Snapshots.Open(have[0].ID)
}

// maxIndex bounds the index of an archive: the log goes on behind it.
const maxIndex = 1 << 62

// Restore replaces the whole state of the cluster, but for Schema.Preserved, by that of an archive, one of ours or one that Consul has saved. The
// archive is read and checked to its end before anything changes. Only the leader can do it. For an archive of Consul's
// it returns what was taken over, else nil.
func (s *Service) Restore(ctx context.Context, az acl.Authorizer, r io.Reader) (*Imported, error) {
	if err := acl.Require(az, acl.ACL, "", acl.Write); err != nil {
		return nil, err
	}
	a, err := snapshot.Stage(r, s.Node.Dir)
	if err != nil {
		return nil, err
	}
	defer a.Close()
	if a.Meta.Index > maxIndex {
		return nil, fmt.Errorf("failed to restore snapshot: its index %d is out of range", a.Meta.Index)
	}
	var features []string
	imported, err := s.prepare(a, func(row state.Row) {
		if f, ok := row.(*RequireFeature); ok {
			features = append(features, f.Name)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("failed to restore snapshot: %w", err)
	}
	if err := s.keepFinalized(a, features); err != nil {
		return nil, fmt.Errorf("failed to restore snapshot: %w", err)
	}
	if !s.Node.Leads() {
		return nil, state.ErrNoLeader
	}
	err = s.Features.ifSupported(features, func() error {
		if err := s.Node.raft.Restore(raftMeta(a.Meta), a.State, 0); err != nil {
			return translateError(err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return imported, nil
}

// prepare makes sure that the state of an archive can be restored, makes it one of ours if it is of Consul's, and writes into
// it that it is restored now, and what is this cluster's own. visit sees the rows of a Lictor snapshot.
func (s *Service) prepare(a *snapshot.Staged, visit func(state.Row)) (*Imported, error) {
	head := make([]byte, 16)
	n, err := io.ReadFull(a.State, head)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, err
	}
	if _, err := a.State.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	var imported *Imported
	now := s.Node.DB().Read().Unwatched()
	if consulsnap.Begins(head[:n]) {
		done := gctune.Spare()
		imported, err = s.convert(a, now, visit)
		done()
	} else {
		err = state.VerifyRows(a.State, visit, s.Node.Schema.Tables...)
	}
	if err != nil {
		return nil, err
	}
	index := max(s.Node.raft.LastIndex(), a.Meta.Index) + 1
	a.Meta.Size, err = state.Stamp(a.State, index, now, s.Node.Schema.Preserved...)
	if err == nil && imported != nil && s.AwaitingRestore != nil && s.AwaitingRestore() {
		a.Meta.Size, err = state.StampContinued(a.State, index)
	}
	if err != nil {
		return nil, err
	}
	_, err = a.State.Seek(0, io.SeekStart)
	return imported, err
}

// keepFinalized appends the cluster's finalization records to a staged state that lacks them, so that a restore does not undo
// the finalization. has lists the features that the staged state requires.
func (s *Service) keepFinalized(a *snapshot.Staged, has []string) error {
	var rows []byte
	for f := range FinalizedReleases.All(s.Node.DB().Read().Unwatched()) {
		if slices.Contains(has, f.requirement().Name) {
			continue
		}
		var err error
		if rows, err = f.MarshalMsg(msgp.AppendString(rows, FinalizedReleases.Name())); err != nil {
			return err
		}
		if rows, err = f.requirement().MarshalMsg(msgp.AppendString(rows, RequiredFeatures.Name())); err != nil {
			return err
		}
	}
	if rows == nil {
		return nil
	}
	if _, err := a.State.Seek(-1, io.SeekEnd); err != nil { // overwrite the end marker, an empty table name
		return err
	}
	if _, err := a.State.Write(msgp.AppendString(rows, "")); err != nil {
		return err
	}
	a.Meta.Size += int64(len(rows))
	_, err := a.State.Seek(0, io.SeekStart)
	return err
}

// convert replaces the staged state of a Consul snapshot with its equivalent in Lictor's format. It visits only the required features.
func (s *Service) convert(a *snapshot.Staged, now *state.Tx, visit func(state.Row)) (*Imported, error) {
	in, err := consulsnap.NewReader(a.State)
	if err != nil {
		return nil, err
	}
	if in.LastIndex > maxIndex {
		return nil, fmt.Errorf("its index %d is out of range", in.LastIndex)
	}
	file, err := snapshot.NewScratchFile(s.Node.Dir)
	if err != nil {
		return nil, err
	}
	schema := s.Node.Schema
	builder := state.Builder{Tables: schema.Tables, Streamed: schema.Streamed, Index: max(in.LastIndex, a.Meta.Index, 1)}
	var imported *Imported
	size, err := builder.Build(file, func(tx *state.Tx) (err error) {
		imported, err = schema.Import(tx, now, in)
		for f := range RequiredFeatures.All(tx) {
			visit(f)
		}
		return err
	})
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	a.State.Close()
	a.State, a.Meta.Size, a.Meta.Index = file, size, builder.Index
	return imported, nil
}

func raftMeta(m snapshot.Meta) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{Version: raft.SnapshotVersion(m.Version), ID: m.ID, Index: m.Index, Term: m.Term, Size: m.Size}
}

// take takes a snapshot and tells its index.
func (s *snapshotter) take() (uint64, error) {
	var future raft.SnapshotFuture
	if err := s.node.ask(func() raft.Future { future = s.node.raft.Snapshot(); return future }); err != nil {
		return 0, err
	}
	have, err := s.node.store.Snapshots.List()
	if err != nil || len(have) == 0 {
		return 0, err
	}
	return have[0].Index, nil
}
