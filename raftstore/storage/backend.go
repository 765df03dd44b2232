package storage

import (
	"errors"
	"fmt"
	"log/slog"
	"os"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

// Values of raft_logstore.backend.
const (
	BackendWAL  = "wal"
	BackendBolt = "boltdb"
)

// backends converts the log between the WAL and BoltDB. ownerKey in raft.db names the backend that holds it.
//
//  1. Empty the target, which may hold an interrupted conversion.
//  2. Copy all entries, syncing each batch.
//  3. Check the range of the copy.
//  4. Record the target as the owner. This is the commit point.
//  5. Empty the source.
//
// A crash before step 4 leaves the source intact. After step 4, the next start completes step 5.
type backends struct {
	bolt      *boltdb.BoltStore
	snapshots raft.SnapshotStore
	walDir    string
	openWAL   func() (raft.LogStore, func() error, error)
	log       *slog.Logger
	fault     func(step string) error // see Config.Fault
}

var ownerKey = []byte("LogStoreOwner")

// openAs opens the log with a backend, converting it if necessary.
func (s *backends) openAs(backend string) (raft.LogStore, func() error, error) {
	owner, err := s.owner()
	if err != nil {
		return nil, nil, err
	}
	switch owner {
	case backend:
	case "":
		if err := s.bolt.Set(ownerKey, []byte(backend)); err != nil {
			return nil, nil, fmt.Errorf("persist the log store backend in raft.db: %w", err)
		}
	case BackendWAL, BackendBolt:
		s.log.Info("converting the Raft log store", "from", owner, "to", backend)
		if err := s.convert(owner, backend); err != nil {
			return nil, nil, fmt.Errorf("convert the Raft log from raft_logstore.backend %q to %q (set it back to %q to skip the conversion): %w",
				owner, backend, owner, err)
		}
	default:
		return nil, nil, fmt.Errorf("unknown Raft log store backend %q: run the version that wrote this data directory", owner)
	}
	if err := s.empty(otherBackend(backend)); err != nil {
		return nil, nil, err
	}
	if err := s.inject("emptied"); err != nil {
		return nil, nil, err
	}
	return s.openBackend(backend)
}

func otherBackend(backend string) string {
	if backend == BackendWAL {
		return BackendBolt
	}
	return BackendWAL
}

// owner returns the backend that holds the log, or "" if there is no log.
func (s *backends) owner() (string, error) {
	mark, err := s.bolt.Get(ownerKey)
	if len(mark) > 0 {
		return string(mark), nil
	}
	if err != nil && !errors.Is(err, boltdb.ErrKeyNotFound) {
		return "", fmt.Errorf("read the log store backend from raft.db: %w", err)
	}
	inBolt, err := s.bolt.LastIndex()
	if err != nil {
		return "", fmt.Errorf("read the log in raft.db: %w", err)
	}
	_, err = os.Stat(s.walDir)
	inWAL := err == nil
	switch {
	case inBolt > 0 && inWAL:
		return "", fmt.Errorf("both raft.db and %s hold a Raft log and neither is marked active: move the outdated one away", s.walDir)
	case inBolt > 0:
		return BackendBolt, nil
	case inWAL:
		return BackendWAL, nil
	}
	return "", nil
}

// openBackend returns a backend and its close function.
func (s *backends) openBackend(backend string) (raft.LogStore, func() error, error) {
	if backend == BackendWAL {
		return s.openWAL()
	}
	return newBoltLog(s.bolt), func() error { return nil }, nil
}

// empty removes the log from a backend that is not in use.
func (s *backends) empty(backend string) error {
	if backend == BackendWAL {
		if err := os.RemoveAll(s.walDir); err != nil {
			return fmt.Errorf("remove the unused WAL: %w", err)
		}
		return nil
	}
	first, err := s.bolt.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := s.bolt.LastIndex()
	if err != nil {
		return err
	}
	return s.bolt.DeleteRange(first, last)
}

// convert performs steps 1 to 4.
func (s *backends) convert(from, to string) (err error) {
	if err := s.empty(to); err != nil {
		return err
	}
	source, closeSource, err := s.openBackend(from)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeSource()) }()
	target, closeTarget, err := s.openBackend(to)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeTarget()) }()
	if err := s.copyLog(source, target); err != nil {
		return err
	}
	if err := s.inject("copied"); err != nil {
		return err
	}
	if err := s.bolt.Set(ownerKey, []byte(to)); err != nil {
		return err
	}
	return s.inject("owned")
}

func (s *backends) inject(step string) error {
	if s.fault == nil {
		return nil
	}
	return s.fault(step)
}

// copyBatch is how many bytes of entries are copied in one write.
const copyBatch = 4 << 20

func (s *backends) copyLog(source, target raft.LogStore) error {
	first, last, err := s.rangeToCopy(source)
	if err != nil || last == 0 {
		return err
	}
	var batch []*raft.Log
	size := 0
	for i := first; i <= last; i++ {
		entry := new(raft.Log)
		if err := source.GetLog(i, entry); err != nil {
			return fmt.Errorf("read entry %d: %w", i, err)
		}
		batch = append(batch, entry)
		if size += len(entry.Data) + 64; size < copyBatch && i < last {
			continue
		}
		if err := target.StoreLogs(batch); err != nil {
			return fmt.Errorf("write the entries up to %d: %w", i, err)
		}
		if err := s.inject("batch"); err != nil {
			return err
		}
		batch, size = nil, 0
	}
	return checkRange(target, first, last)
}

// checkRange verifies a log's first and last index.
func checkRange(target raft.LogStore, first, last uint64) error {
	f, err := target.FirstIndex()
	if err != nil {
		return err
	}
	l, err := target.LastIndex()
	if err != nil {
		return err
	}
	if f != first || l != last {
		return fmt.Errorf("the copy has the entries %d to %d instead of %d to %d", f, l, first, last)
	}
	return nil
}

// rangeToCopy returns the range to copy: all entries after the last gap, which a snapshot must cover.
func (s *backends) rangeToCopy(source raft.LogStore) (first, last uint64, err error) {
	if first, err = source.FirstIndex(); err != nil {
		return 0, 0, err
	}
	if last, err = source.LastIndex(); err != nil || last == 0 {
		return 0, 0, err
	}
	for i := last; i > first; i-- {
		if err := source.GetLog(i-1, new(raft.Log)); errors.Is(err, raft.ErrLogNotFound) {
			return i, last, s.checkCovered(i - 1)
		} else if err != nil {
			return 0, 0, fmt.Errorf("read entry %d: %w", i-1, err)
		}
	}
	return first, last, nil
}

// checkCovered checks that a snapshot holds the state up to an entry.
func (s *backends) checkCovered(index uint64) error {
	snapshots, err := s.snapshots.List()
	if err != nil {
		return err
	}
	if len(snapshots) == 0 || snapshots[0].Index < index {
		return fmt.Errorf("the log lacks entry %d, and no snapshot covers it", index)
	}
	return nil
}
