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

func (k *memorySnapshots) store() *raft.InmemSnapshotStore {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.newest
}

// List lists the snapshot, if there is one.
func (k *memorySnapshots) List() ([]*raft.SnapshotMeta, error) { return k.store().List() }

// Open opens the snapshot.
func (k *memorySnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	return k.store().Open(id)
}

// Create starts a snapshot, which becomes visible on Close.
func (k *memorySnapshots) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport) (raft.SnapshotSink, error) {
	own := raft.NewInmemSnapshotStore()
	sink, err := own.Create(v, index, term, c, at, t)
	if err != nil {
		return nil, err
	}
	return &memorySink{sink, k, own, Position{term, index}}, nil
}

type memorySink struct {
	raft.SnapshotSink
	in  *memorySnapshots
	own *raft.InmemSnapshotStore
	end Position
}

// Close publishes the snapshot unless a newer one exists.
func (s *memorySink) Close() error {
	s.in.mu.Lock()
	defer s.in.mu.Unlock()
	if have, err := s.in.newest.List(); err != nil || len(have) > 0 && s.end.before(Position{have[0].Term, have[0].Index}) {
		return err
	}
	s.in.newest = s.own
	return nil
}
