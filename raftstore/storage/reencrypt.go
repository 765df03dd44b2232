package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"lictor/internal/atrest"
)

// KeyUsage tells how much is under which key. The keys of the maps are ids of keys, "" for plaintext.
type KeyUsage struct {
	Entries   map[string]int // of the log
	Snapshots map[string]int
	// Remains says that raft.db still has, in pages that are free, what was deleted from it: a start writes it anew.
	Remains bool
}

// KeyUsage looks at all that is kept.
func (s *Store) KeyUsage() (*KeyUsage, error) {
	u := &KeyUsage{Entries: map[string]int{}, Snapshots: map[string]int{}}
	log := s.encrypted
	if log == nil {
		return u, nil
	}
	err := log.scanKeys(log.LogStore, s.Snapshots, func(entry uint64, _ string, id atrest.ID, encrypted bool) error {
		into, name := u.Entries, ""
		if entry == 0 {
			into = u.Snapshots
		}
		if encrypted {
			name = id.String()
		}
		into[name]++
		return nil
	})
	if err != nil {
		return nil, err
	}
	u.Remains, err = log.remains()
	return u, err
}

// small is the size of a raft.db that has never had a log.
const emptyBoltSize = 256 << 10

// remains tells whether raft.db may have what was deleted from it.
func (l *encryptedLog) remains() (bool, error) {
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
	_, holdsLog := l.LogStore.(*boltdb.BoltStore)
	return holdsLog || info.Size() > emptyBoltSize, nil
}

// Stale tells whether anything is not under the one key, or plaintext if that is "".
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

// Reencrypt sees to it that nothing that was written before is left: it begins a new file of the log, takes as many snapshots
// as are kept, and deletes what they have from the log. Followers that are behind get a snapshot then. It ends with ctx.
func (s *Store) Reencrypt(ctx context.Context, takeSnapshot func() (index uint64, err error)) error {
	log := s.encrypted
	if log == nil {
		return errors.New("nothing is kept on disk")
	}
	current := ""
	if id, ok := log.ring.Keys().Writes(); ok {
		current = id.String()
		if err := log.mark(); err != nil {
			return err
		}
	}
	now, err := s.KeyUsage()
	if err != nil {
		return err
	}
	if !now.Stale(current) {
		return nil
	}
	upTo, err := log.rotate()
	if err != nil {
		return fmt.Errorf("begin a new file of the log: %w", err)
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
		select {
		case <-time.After(snapshotRetryInterval):
		case <-ctx.Done():
			return fmt.Errorf("take a snapshot of all up to entry %d: %w", upTo, err)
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

// unmark lets starts forget that there was encryption, once there is none.
func (s *Store) unmark() error {
	log := s.encrypted
	if _, ok := log.ring.Keys().Writes(); ok {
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
