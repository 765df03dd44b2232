package storage

import (
	"os"
	"reflect"
	"sync/atomic"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

const (
	maxMappedBytes = 8 << 20 // of entries that are read or written before a boltLog releases its pages
	entryOverhead  = 128     // approximate bytes that BoltDB stores with each entry
)

// A boltLog is the log in BoltDB. BoltDB reads through a memory map, so every page that it has read counts as resident memory, and a
// replay reads the whole log. A boltLog therefore releases the pages from time to time. They stay in the kernel's page cache.
type boltLog struct {
	*boltdb.BoltStore
	db     *bbolt.DB    // nil if raft-boltdb has changed; see databaseOf
	mapped atomic.Int64 // bytes accessed since the last release
}

func newBoltLog(store *boltdb.BoltStore) *boltLog {
	return &boltLog{BoltStore: store, db: databaseOf(store)}
}

// databaseOf returns the store's database, for which raft-boltdb has no accessor, or nil.
func databaseOf(store *boltdb.BoltStore) *bbolt.DB {
	field := reflect.ValueOf(store).Elem().FieldByName("conn")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*bbolt.DB]() {
		return nil
	}
	return (*bbolt.DB)(field.UnsafePointer())
}

// GetLog reads an entry.
func (l *boltLog) GetLog(index uint64, into *raft.Log) error {
	err := l.BoltStore.GetLog(index, into)
	l.accessed(len(into.Data) + entryOverhead)
	return err
}

// StoreLog stores one entry.
func (l *boltLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs stores entries. The next write reads their pages.
func (l *boltLog) StoreLogs(entries []*raft.Log) error {
	err := l.BoltStore.StoreLogs(entries)
	for _, e := range entries {
		l.accessed(len(e.Data) + entryOverhead)
	}
	return err
}

// DeleteRange deletes entries, which reads their pages.
func (l *boltLog) DeleteRange(from, to uint64) error {
	err := l.BoltStore.DeleteRange(from, to)
	l.accessed(maxMappedBytes)
	return err
}

// reusable returns the bytes of free pages, which BoltDB fills before it grows the file.
func (l *boltLog) reusable() int64 {
	if l.db == nil {
		return 0
	}
	stats := l.db.Stats()
	return int64(stats.FreePageN+stats.PendingPageN) * int64(os.Getpagesize())
}

// used returns the bytes of the pages that hold data, or 0 if that is unknown.
func (l *boltLog) used() (bytes int64) {
	if l.db != nil {
		_ = l.db.View(func(tx *bbolt.Tx) error { bytes = tx.Size(); return nil }) // fails only after Close
	}
	return max(0, bytes-l.reusable())
}

// shouldRewrite reports whether to rewrite raft.db without its free pages: after a change of the encryption key, or if they hold
// most of the disk's unused space. The rewrite waits for a start at which the copy fits.
func (s *Store) shouldRewrite(c *Config, bolt *boltdb.BoltStore) (bool, error) {
	scheduled, err := isSet(bolt, compactKey)
	if err != nil {
		return false, err
	}
	log := newBoltLog(bolt)
	free, _ := s.volume.refresh()
	if !scheduled && log.reusable() <= max(free, emptyBoltSize) {
		return false, nil
	}
	if needed := log.used()*5/4 + snapshotMargin; needed > free {
		c.Log.Warn("not enough disk space to rewrite raft.db without its deleted entries; the next start retries", "needed_bytes", needed, "free_bytes", free)
		return false, nil
	}
	return true, nil
}

func (l *boltLog) accessed(bytes int) {
	if l.mapped.Add(int64(bytes)) < maxMappedBytes || l.db == nil {
		return
	}
	l.mapped.Store(0)
	// The transaction keeps BoltDB from moving the map. After a failure the pages stay resident, which is harmless.
	_ = l.db.View(func(tx *bbolt.Tx) error {
		releasePages(l.db.Info().Data, tx.Size())
		return nil
	})
}
