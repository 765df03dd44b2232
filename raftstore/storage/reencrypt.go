package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/retry"
)

// KeyUsage counts stored items by encryption key ID, with "" for plaintext.
type KeyUsage struct {
	Entries   map[string]int // of the log
	Snapshots map[string]int
	Discarded map[string]int // states that a resync has set aside
	// Remains is true if the free pages of raft.db may hold deleted data. A restart compacts the file.
	Remains bool
}

// KeyUsage scans the log, the snapshots and the discarded states.
func (s *Store) KeyUsage() (*KeyUsage, error) {
	u := &KeyUsage{Entries: map[string]int{}, Snapshots: map[string]int{}}
	log := s.encrypted
	if log == nil {
		return u, nil
	}
	err := log.scanKeys(log.LogStore, s.Snapshots, func(entry uint64, _ string, id atrest.ID, encrypted bool) error {
		counts, name := u.Entries, ""
		if entry == 0 {
			counts = u.Snapshots
		}
		if encrypted {
			name = id.String()
		}
		counts[name]++
		return nil
	})
	if err != nil {
		return nil, err
	}
	if u.Discarded, err = discardedKeyUsage(log.dir); err != nil {
		return nil, err
	}
	u.Remains, err = log.hasRemnants()
	return u, err
}

// emptyBoltSize is the maximum size of a raft.db that has never held a log.
const emptyBoltSize = 256 << 10

// hasRemnants reports whether raft.db may hold deleted data.
func (l *encryptedLog) hasRemnants() (bool, error) {
	if err := l.trackKey(l.ring.Keys()); err != nil {
		return false, err
	}
	due, err := isSet(l.stable, compactKey)
	if err != nil || !due {
		return false, err
	}
	info, err := os.Stat(filepath.Join(l.dir, "raft.db"))
	if err != nil {
		return false, err
	}
	_, holdsLog := l.LogStore.(*boltLog)
	return holdsLog || info.Size() > emptyBoltSize, nil
}

// Stale reports whether any log entry or snapshot uses another key ID.
func (u *KeyUsage) Stale(key string) bool {
	for _, m := range []map[string]int{u.Entries, u.Snapshots} {
		for id := range m {
			if id != key {
				return true
			}
		}
	}
	return false
}

// snapshotRetryInterval is the pause between attempts to take a snapshot.
const snapshotRetryInterval = 200 * time.Millisecond

// Reencrypt removes data written under other keys: it starts a new segment, replaces all retained snapshots and compacts the
// log. Lagging followers then need a snapshot. It never changes a state that a resync has set aside, and fails at the end if one
// uses another key.
func (s *Store) Reencrypt(ctx context.Context, takeSnapshot func() (index uint64, err error)) error {
	log := s.encrypted
	if log == nil {
		return errors.New("cannot re-encrypt: this server has no data directory")
	}
	current := ""
	if id, ok := log.ring.Keys().PrimaryID(); ok {
		current = id.String()
		if err := log.mark(); err != nil {
			return err
		}
	}
	usage, err := s.KeyUsage()
	if err != nil {
		return err
	}
	if usage.Stale(current) {
		if err := s.rewrite(ctx, takeSnapshot); err != nil {
			return err
		}
	}
	delete(usage.Discarded, current)
	if len(usage.Discarded) > 0 {
		return fmt.Errorf("the current data is rewritten, but the state from before a resync in %s still uses an old key or none: "+
			"delete it, or move it elsewhere with a copy of the key file", filepath.Join(log.dir, discardedDir))
	}
	return nil
}

// rewrite replaces the snapshots and deletes the log entries that they cover.
func (s *Store) rewrite(ctx context.Context, takeSnapshot func() (index uint64, err error)) error {
	log := s.encrypted
	upTo, err := log.rotate()
	if err != nil {
		return fmt.Errorf("start a new WAL segment: %w", err)
	}
	for taken := 0; taken < retainedSnapshots; {
		index, err := takeSnapshot()
		if err == nil && index >= upTo {
			taken++
			continue
		}
		if err == nil {
			err = fmt.Errorf("entry %d of the log is not committed yet", index+1)
		}
		if retry.Sleep(ctx, snapshotRetryInterval) != nil {
			return fmt.Errorf("take a snapshot that includes entry %d: %w", upTo, err)
		}
	}
	if err := log.scheduleCompaction(); err != nil {
		return err
	}
	if upTo > 0 {
		if err := s.Logs.DeleteRange(1, upTo); err != nil {
			return fmt.Errorf("delete the log up to entry %d: %w", upTo, err)
		}
	}
	return s.unmark()
}

// unmark clears encryptedKey once all data is plaintext.
func (s *Store) unmark() error {
	log := s.encrypted
	if _, ok := log.ring.Keys().PrimaryID(); ok {
		return nil
	}
	log.mu.Lock()
	defer log.mu.Unlock()
	if u, err := s.KeyUsage(); err != nil || u.Stale("") {
		return err
	}
	if err := log.stable.Set(encryptedKey, nil); err != nil {
		return err
	}
	log.marked.Store(false)
	return nil
}
