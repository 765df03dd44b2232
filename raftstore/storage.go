package raftstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	walmetrics "github.com/hashicorp/raft-wal/metrics"
	"github.com/hashicorp/raft-wal/segment"
	"go.etcd.io/bbolt"

	"lictor/internal/sys/atomicfile"
)

// storage is where Raft keeps what must survive.
//
//	<Dir>/raft.db     BoltDB: term, vote, the owner of the log, and the log itself if the backend is "boltdb"
//	<Dir>/wal/        the log if the backend is "wal"
//	<Dir>/snapshots/  the newest snapshots
type storage struct {
	logs      *replacing
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	disk      *disk          // the logs, watched
	witness   *witness       // the logs, too
	sealed    *sealedLog     // the log as it is on disk; nil without Dir
	wal       *renewed       // what keeps it; nil without Dir and with BoltDB
	closers   []func() error // called last to first

	dropped end // how far the log went that this server has dropped; zero if it has not
}

// lockTimeout bounds the wait for another process that has the files open.
const lockTimeout = 3 * time.Second

// retainedSnapshots is how many snapshots stay on disk.
const retainedSnapshots = 2

func openStorage(c *Config) (*storage, error) {
	if c.Dir == "" {
		m := c.memory
		if m == nil {
			m = newMemory()
		}
		s := &storage{stable: m.InmemStore, snapshots: described{m.snapshots}}
		s.watch(m.InmemStore, c)
		return s, nil
	}
	s := &storage{}
	if err := s.open(c); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (s *storage) open(c *Config) error {
	if err := makeDir(c.Dir); err != nil {
		return err
	}
	if err := checkStable(c); err != nil {
		return err
	}
	bolt, err := s.openBolt(c)
	if err != nil {
		return err
	}
	s.stable = bolt
	if err := removeSnapshots(c.Dir, unfinished); err != nil {
		return fmt.Errorf("remove what is left of unfinished snapshots: %w", err)
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(c.Dir, retainedSnapshots, c.RaftLog.Named("snapshot"))
	if err != nil {
		return fmt.Errorf("open the snapshots in %s: %w", c.Dir, err)
	}
	sealing, err := openSealing(c, bolt)
	if err != nil {
		return fmt.Errorf("read whether there is encryption: %w", err)
	}
	s.snapshots = described{sealedSnapshots{snapshots, sealing}}
	stores := &stores{bolt: bolt, snapshots: s.snapshots, walDir: filepath.Join(c.Dir, "wal"), log: c.Log, reached: c.reached}
	stores.openWAL = func() (raft.LogStore, func() error, error) { return openWAL(c, stores.walDir) }
	backend := cmp.Or(c.Backend, walBackend)
	owner, err := stores.owner()
	if err != nil {
		return err
	}
	if err := checkLog(c, owner, bolt, stores.walDir); err != nil {
		return err
	}
	if c.asFound {
		backend = cmp.Or(owner, backend)
	}
	logs, closer, err := stores.openAs(backend)
	if err != nil {
		return err
	}
	s.closers = append(s.closers, closer)
	s.wal, _ = logs.(*renewed)
	if s.dropped, err = getEnd(bolt, droppedKey); err != nil {
		return err
	}
	if err := s.dropAll(c, logs); err != nil {
		return fmt.Errorf("drop what this server has, to begin anew: %w", err)
	}
	s.sealed = &sealedLog{LogStore: logs, sealing: sealing}
	if err := s.sealed.mend(); err != nil {
		return fmt.Errorf("look at the end of the log: %w", err)
	}
	if err := sealing.check(logs, s.snapshots); err != nil {
		return err
	}
	logs = s.sealed
	if err := s.align(c, logs); err != nil {
		return err
	}
	if !c.DisableLogCache {
		logs = newCache(logs)
	}
	s.watch(logs, c)
	return nil
}

// watch makes a log the one that Raft uses.
func (s *storage) watch(logs raft.LogStore, c *Config) {
	s.disk = &disk{LogStore: logs, reached: c.reached, made: time.Now()}
	s.witness = newWitness(s.disk)
	s.logs = &replacing{LogStore: s.witness, snapshots: s.snapshots}
}

// sound tells, without waiting, whether the log can be read, and no write to it has failed since one succeeded.
func (s *storage) sound() bool {
	return s.disk.failed.Load() == nil && !s.logs.undoing() && (s.wal == nil || s.wal.ready())
}

// has tells whether an entry is in the log, or the last one in the newest snapshot. Every log has entry 0.
func (s *storage) has(index, term uint64) (bool, error) {
	if _, err := s.logs.FirstIndex(); err != nil || index == 0 {
		return err == nil, err
	}
	var e raft.Log
	if err := s.logs.GetLog(index, &e); err == nil {
		return e.Term == term, nil
	}
	have, err := s.snapshots.List()
	return err == nil && len(have) > 0 && have[0].Index == index && have[0].Term == term, err
}

// continues tells whether an entry is in the log. Entry 0 is in those that begin with the first.
func (s *storage) continues(index, term uint64) (bool, error) {
	if index == 0 {
		first, err := s.logs.FirstIndex()
		return first == 1, err
	}
	var e raft.Log
	if err := s.logs.GetLog(index, &e); err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		return false, err
	}
	return e.Index == index && e.Term == term, nil
}

// align drops a log that ends before the newest snapshot, or is of another history than that. A crash while a snapshot is installed or restored
// leaves such a log. Raft goes on behind the snapshot, and a write-ahead log takes no entries with a gap.
func (s *storage) align(c *Config, logs raft.LogStore) error {
	have, err := s.snapshots.List()
	if err != nil || len(have) == 0 {
		return err
	}
	last, err := logs.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	first, err := logs.FirstIndex()
	if err != nil {
		return err
	}
	if last >= have[0].Index {
		var e raft.Log
		if err := logs.GetLog(have[0].Index, &e); err != nil || e.Term == have[0].Term {
			return nil // the log goes on behind the snapshot
		}
	}
	c.Log.Warn("the newest snapshot is used instead of a log that does not reach it, or is not what it was made of", "last", last, "snapshot", have[0].Index)
	return logs.DeleteRange(first, last)
}

// openBolt opens raft.db and reports its figures until it is closed.
func (s *storage) openBolt(c *Config) (*boltdb.BoltStore, error) {
	path := filepath.Join(c.Dir, "raft.db")
	_, missing := os.Stat(path)
	open := func() (*boltdb.BoltStore, error) {
		bolt, err := boltdb.New(boltdb.Options{
			Path: path, BoltOptions: &bbolt.Options{NoFreelistSync: c.NoFreelistSync, Timeout: lockTimeout},
		})
		if err != nil {
			return nil, fmt.Errorf("open %s: %w", path, err)
		}
		return bolt, nil
	}
	bolt, err := open()
	if err != nil {
		return nil, err
	}
	if due, err := isSet(bolt, compactKey); err != nil || due {
		if err := errors.Join(err, bolt.Close()); err != nil {
			return nil, err
		}
		if err := compact(path); err != nil {
			return nil, err
		}
		if bolt, err = open(); err != nil {
			return nil, err
		}
	}
	s.closers = append(s.closers, bolt.Close)
	if missing != nil {
		if err := atomicfile.SyncDir(c.Dir); err != nil {
			return nil, err
		}
	}
	if c.Backend == boltBackend {
		ctx, cancel := context.WithCancel(context.Background())
		var running sync.WaitGroup
		running.Go(func() { bolt.RunMetrics(ctx, 0) })
		s.closers = append(s.closers, func() error { cancel(); running.Wait(); return nil })
	}
	return bolt, nil
}

// openWAL opens the write-ahead log in dir.
func openWAL(c *Config, dir string) (raft.LogStore, func() error, error) {
	log, err := openRenewed(c.Log, func() (raft.LogStore, func() error, error) { return openFiles(c, dir) })
	if err != nil {
		return nil, nil, err
	}
	return log, log.Close, nil
}

// openFiles opens the files of the log, after whatever a crash left behind at their end has been put in order.
func openFiles(c *Config, dir string) (raft.LogStore, func() error, error) {
	if err := makeDir(dir); err != nil {
		return nil, nil, err
	}
	size := c.SegmentSize
	if size == 0 {
		size = wal.DefaultSegmentSize
	}
	meta := &metadb.BoltMetaDB{} // the log leaves it open
	tail := &tail{dir: dir, meta: meta, size: size, log: c.Log}
	if err := tail.mend(); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("open the log in %s: %w", dir, err), meta.Close())
	}
	files := &frugal{FS: walfs.New(), reached: c.reached}
	log, err := wal.Open(dir, wal.WithSegmentSize(size), wal.WithSegmentFiler(segment.NewFiler(dir, files)), wal.WithMetaStore(meta), wal.WithLogger(c.RaftLog.Named("wal")),
		wal.WithMetricsCollector(walmetrics.NewGoMetricsCollector([]string{"raft", "wal"}, nil, nil)))
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("open the log in %s: %w", dir, err), meta.Close())
	}
	files.open.Store(true)
	return log, func() error { return errors.Join(log.Close(), meta.Close()) }, nil
}

func (s *storage) close() error {
	var errs []error
	for i := len(s.closers) - 1; i >= 0; i-- {
		errs = append(errs, s.closers[i]())
	}
	return errors.Join(errs...)
}

// makeDir makes a directory that is still there after a loss of power.
func makeDir(dir string) error {
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(dir))
}

// stateFile holds the data in a snapshot's directory.
const stateFile = "state.bin"
