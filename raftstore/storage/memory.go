package storage

import (
	"io"
	"sync"

	"github.com/hashicorp/raft"
)

// Memory holds Raft state without a data directory. Tests reuse one across restarts.
type Memory struct {
	*raft.InmemStore
	snapshots *memorySnapshots
}

// NewMemory returns empty Raft state.
func NewMemory() *Memory {
	return &Memory{raft.NewInmemStore(), &memorySnapshots{newest: raft.NewInmemSnapshotStore()}}
}

// memorySnapshots retains the latest complete snapshot. Raft's in-memory store would expose an incomplete one.
type memorySnapshots struct {
	mu     sync.RWMutex // guards newest
	newest *raft.InmemSnapshotStore
}

func (m *memorySnapshots) store() *raft.InmemSnapshotStore {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.newest
}

// List lists the snapshot, if there is one.
func (m *memorySnapshots) List() ([]*raft.SnapshotMeta, error) { return m.store().List() }

// Open opens the snapshot.
func (m *memorySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	return m.store().Open(id)
}

// Create starts a snapshot, which becomes visible on Close.
func (m *memorySnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, configIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	staging := raft.NewInmemSnapshotStore()
	sink, err := staging.Create(v, index, term, c, configIndex, t)
	if err != nil {
		return nil, err
	}
	return &memorySink{sink, m, staging, Position{term, index}}, nil
}

type memorySink struct {
	raft.SnapshotSink
	parent  *memorySnapshots
	staging *raft.InmemSnapshotStore
	end     Position
}

// Close publishes the snapshot unless a newer one exists.
func (s *memorySink) Close() error {
	s.parent.mu.Lock()
	defer s.parent.mu.Unlock()
	if snapshots, err := s.parent.newest.List(); err != nil || len(snapshots) > 0 && s.end.before(Position{snapshots[0].Term, snapshots[0].Index}) {
		return err
	}
	s.parent.newest = s.staging
	return nil
}
