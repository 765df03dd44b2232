package storage

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"lictor/internal/foundation/sys/atomicfile"
)

// metaSnapshots opens snapshots as SnapshotReaders.
type metaSnapshots struct{ raft.SnapshotStore }

// A SnapshotReader carries the metadata of a snapshot, which Raft does not pass to the FSM.
type SnapshotReader struct {
	io.ReadCloser
	Meta *raft.SnapshotMeta
}

// Open opens a snapshot.
func (d metaSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := d.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, SnapshotReader{r, meta}, nil
}

// observedSnapshots tells the log of each new snapshot. Raft appends nothing while it installs one.
type observedSnapshots struct {
	raft.SnapshotStore
	log *Log
}

// Create starts a snapshot.
func (o observedSnapshots) Create(version raft.SnapshotVersion, index, term uint64, servers raft.Configuration, serversIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	o.log.newSnapshot.Store(true)
	return o.SnapshotStore.Create(version, index, term, servers, serversIndex, t)
}

// removeSnapshots deletes the snapshot directories whose names match.
func removeSnapshots(dir string, match func(name string) bool) error {
	dir = filepath.Join(dir, "snapshots")
	dirs, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, s := range dirs {
		if match(s.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, s.Name())))
		}
	}
	return errors.Join(err, atomicfile.SyncDir(dir))
}

// unfinished reports whether a directory holds an incomplete snapshot.
func unfinished(name string) bool { return strings.HasSuffix(name, unfinishedSuffix) }

// Names in the snapshot store; see fileSnapshots.
const (
	stateFile        = "state.bin"
	metaFile         = "meta.json"
	unfinishedSuffix = ".tmp"
)
