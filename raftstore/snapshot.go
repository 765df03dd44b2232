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
	"lictor/internal/foundation/sys/gctune"
	"lictor/internal/rpc"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Save writes a snapshot archive of the state to w, after the read barrier that opts requires. It calls before with the snapshot's
// index once only the writing can still fail. It requires acl:write.
func (s *Service) Save(ctx context.Context, az acl.Authorizer, opts state.ReadOptions, w io.Writer, before func(index uint64, meta state.ReadMeta)) error {
	if err := acl.Require(az, acl.ACL, "", acl.Write); err != nil {
		return err
	}
	readMeta, err := s.Node.ReadBarrier(ctx, opts)
	if err != nil {
		return err
	}
	if err := acl.Current(az); err != nil {
		return err
	}
	meta, content, err := s.Node.snapshots.openLatestUnlessStalled(ctx)
	if err != nil {
		return err
	}
	defer content.Close()
	before(meta.Index, readMeta)
	return snapshot.Write(w, meta, meta.Size, content)
}

// A snapshotter takes snapshots on demand.
type snapshotter struct{ node *Node }

// openLatestUnlessStalled is openLatest, but stops waiting for a disk that hangs, so that the caller can use another server.
func (s *snapshotter) openLatestUnlessStalled(ctx context.Context) (*raft.SnapshotMeta, io.ReadCloser, error) {
	type opened struct {
		meta    *raft.SnapshotMeta
		content io.ReadCloser
		err     error
	}
	result, abandoned := make(chan opened), make(chan struct{})
	defer close(abandoned)
	go func() { // ends when the disk responds or Raft stops
		meta, content, err := s.openLatest()
		select {
		case result <- opened{meta, content, err}:
		case <-abandoned:
			if err == nil {
				content.Close()
			}
		}
	}()
	var stalled <-chan struct{} // without a leader, a server that has already stalled may hold the only copy that responds
	if s.node.Decide(UseWatch) == Serve {
		stalled = s.node.stall.serving.context().Done()
	}
	select {
	case r := <-result:
		return r.meta, r.content, r.err
	case <-stalled:
		return nil, nil, state.ErrStalled
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
}

// openLatest takes a snapshot and opens it, or opens the previous one if nothing has been applied since.
func (s *snapshotter) openLatest() (*raft.SnapshotMeta, io.ReadCloser, error) {
	future := s.node.raft.Snapshot()
	err := future.Error()
	if err == nil {
		return future.Open()
	}
	if !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil, nil, fmt.Errorf("take a snapshot: %w", err)
	}
	snapshots, err := s.node.store.Snapshots.List()
	if err != nil {
		return nil, nil, fmt.Errorf("list the snapshots: %w", err)
	}
	if len(snapshots) == 0 {
		return nil, nil, errors.New("no snapshot is available: no Raft entry has been applied yet")
	}
	return s.node.store.Snapshots.Open(snapshots[0].ID)
}

// maxIndex limits the index of a restored snapshot, so that later log indexes cannot overflow.
const maxIndex = 1 << 62

// Restore replaces the cluster's state, except Schema.Preserved and the Carrier's rows, with a Lictor or Consul snapshot archive.
// It verifies the whole archive before changing anything. It works only on the leader and requires acl:write. It returns an import
// summary for a Consul snapshot, and nil otherwise.
func (s *Service) Restore(ctx context.Context, az acl.Authorizer, r io.Reader) (*Imported, error) {
	if err := acl.Require(az, acl.ACL, "", acl.Write); err != nil {
		return nil, err
	}
	first := s.AwaitingRestore != nil && s.AwaitingRestore()
	staged, err := snapshot.Stage(r, s.Node.Dir)
	if err != nil {
		return nil, err
	}
	defer staged.Close()
	if staged.Meta.Index > maxIndex {
		return nil, fmt.Errorf("failed to restore snapshot: its index %d is out of range", staged.Meta.Index)
	}
	content, err := s.inspect(staged)
	if err != nil {
		return nil, fmt.Errorf("failed to restore snapshot: %w", err)
	}
	if s.Carrier != nil && (content.carried || s.Carrier.HasRows(s.Node.DB().ReadUnwatched())) {
		resume, err := s.carry(staged)
		if err != nil {
			return nil, fmt.Errorf("failed to restore snapshot: %w", err)
		}
		defer resume()
	}
	if err := s.stamp(staged, content); err != nil {
		return nil, fmt.Errorf("failed to restore snapshot: %w", err)
	}
	if err := s.keepFinalized(staged, content.features); err != nil {
		return nil, fmt.Errorf("failed to restore snapshot: %w", err)
	}
	if err := s.Node.store.EnsureSpace(staged.Meta.Size); err != nil {
		return nil, fmt.Errorf("failed to restore snapshot: %w", err)
	}
	if !s.Node.IsLeader() {
		return nil, state.ErrNoLeader
	}
	err = s.Features.ifSupported(content.features, func() error {
		if first && !s.AwaitingRestore() { // as when another leader took a retry while this server was staging
			return rpc.Errorf(rpc.Conflict, "restore refused: another snapshot was restored meanwhile, and the cluster may have accepted writes")
		}
		if err := s.Node.raft.Restore(raftMeta(staged.Meta), staged.State, 0); err != nil {
			return translateError(err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return content.imported, nil
}

// A stagedContent is what inspect found in a snapshot.
type stagedContent struct {
	imported *Imported // nil for a Lictor snapshot
	features []string  // the server features that it requires
	carried  bool      // it has rows of the Carrier
	origin   stagedOrigin
}

// inspect verifies a staged state, and converts it if it is in Consul's format.
func (s *Service) inspect(staged *snapshot.Staged) (content stagedContent, err error) {
	head := make([]byte, 16)
	n, err := io.ReadFull(staged.State, head)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return content, err
	}
	if _, err := staged.State.Seek(0, io.SeekStart); err != nil {
		return content, err
	}
	if consulsnap.HasHeader(head[:n]) {
		defer gctune.ConserveMemory()()
		return s.convert(staged)
	}
	err = state.VerifyRows(staged.State, func(row state.Row) {
		if f, ok := row.(*RequireFeature); ok {
			content.features = append(content.features, f.Name)
		}
		content.origin.observe(row)
		content.carried = content.carried || (s.Carrier != nil && s.Carrier.IsRow(row))
	}, s.Node.Schema.Tables...)
	return content, err
}

// restoreIndex returns the lowest index that Raft can give to the restore.
func (s *Service) restoreIndex(staged *snapshot.Staged) uint64 {
	return max(s.Node.raft.LastIndex(), staged.Meta.Index) + 1
}

// stamp adds the restore index, the origin record and this cluster's preserved rows to a staged state.
func (s *Service) stamp(staged *snapshot.Staged, content stagedContent) (err error) {
	index := s.restoreIndex(staged)
	staged.Meta.Size, err = state.Stamp(staged.State, index, s.Node.DB().ReadUnwatched(), s.Node.Schema.Preserved...)
	if name := content.origin.newRecord(s.Node.DB().ReadUnwatched(), s.Node.ID); err == nil && name != "" {
		staged.Meta.Size, err = state.StampIndex(staged.State, name, index)
	}
	if err == nil && content.imported != nil && s.AwaitingRestore != nil && s.AwaitingRestore() {
		staged.Meta.Size, err = state.StampContinued(staged.State, index)
	}
	if err != nil {
		return err
	}
	_, err = staged.State.Seek(0, io.SeekStart)
	return err
}

// keepFinalized appends the cluster's finalization records to a staged state that lacks them, so that a restore does not undo the
// finalization. required lists the features that the staged state requires.
func (s *Service) keepFinalized(staged *snapshot.Staged, required []string) error {
	var rows []byte
	tx := s.Node.DB().ReadUnwatched()
	for f := range FinalizedReleases.All(tx) {
		if slices.Contains(required, f.requirement().Name) {
			continue
		}
		var err error
		if rows, err = f.MarshalMsg(msgp.AppendString(rows, FinalizedReleases.Name())); err != nil {
			return err
		}
		if rows, err = f.requirement().MarshalMsg(msgp.AppendString(rows, RequiredFeatures.Name())); err != nil {
			return err
		}
		if r := RequiredReleases.Get(tx, f.requirement().Name); r != nil {
			if rows, err = r.MarshalMsg(msgp.AppendString(rows, RequiredReleases.Name())); err != nil {
				return err
			}
		}
	}
	if rows == nil {
		return nil
	}
	if _, err := staged.State.Seek(-1, io.SeekEnd); err != nil { // overwrite the end marker, an empty table name
		return err
	}
	if _, err := staged.State.Write(msgp.AppendString(rows, "")); err != nil {
		return err
	}
	staged.Meta.Size += int64(len(rows))
	_, err := staged.State.Seek(0, io.SeekStart)
	return err
}

// convert replaces the staged state of a Consul snapshot with its equivalent in Lictor's format.
func (s *Service) convert(staged *snapshot.Staged) (content stagedContent, err error) {
	reader, err := consulsnap.NewReader(staged.State)
	if err != nil {
		return content, err
	}
	if reader.LastIndex > maxIndex {
		return content, fmt.Errorf("its index %d is out of range", reader.LastIndex)
	}
	file, err := snapshot.NewScratchFile(s.Node.Dir)
	if err != nil {
		return content, err
	}
	schema := s.Node.Schema
	builder := state.Builder{Tables: schema.Tables, Streamed: schema.Streamed, Index: max(reader.LastIndex, staged.Meta.Index, 1)}
	size, err := builder.Build(file, func(tx *state.Tx) (err error) {
		content.imported, err = schema.Import(tx, s.Node.DB().ReadUnwatched(), reader)
		content.features = requiredNames(tx)
		content.carried = s.Carrier != nil && s.Carrier.HasRows(tx)
		return err
	})
	if err != nil {
		return content, errors.Join(err, file.Close())
	}
	staged.State.Close()
	staged.State, staged.Meta.Size, staged.Meta.Index = file, size, builder.Index
	return content, nil
}

func raftMeta(m snapshot.Meta) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{Version: raft.SnapshotVersion(m.Version), ID: m.ID, Index: m.Index, Term: m.Term, Size: m.Size}
}

// take takes a snapshot and returns its index.
func (s *snapshotter) take() (uint64, error) {
	var future raft.SnapshotFuture
	if err := s.node.awaitFuture(func() raft.Future { future = s.node.raft.Snapshot(); return future }); err != nil {
		return 0, err
	}
	snapshots, err := s.node.store.Snapshots.List()
	if err != nil || len(snapshots) == 0 {
		return 0, err
	}
	return snapshots[0].Index, nil
}
