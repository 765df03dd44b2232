package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

// A server whose log has diverged from the leader's halts. At its next start it sets its state aside (see discarded.go) and resyncs.
//
// The discarded log may have been part of a commit quorum, so the server persists its last position. It votes only for
// candidates whose logs reach that position, including itself.

var (
	// resyncKey schedules a resync. Its value is the next value of discardedKey.
	resyncKey = []byte("BeginAnew")
	// discardedKey holds the last Position of the discarded log.
	discardedKey = []byte("DroppedLogEnd")
)

// A Position identifies a log entry. Positions are ordered by term, then index (Ongaro and Ousterhout, 2014, 5.4.1).
type Position struct{ Term, Index uint64 }

func (e Position) before(o Position) bool {
	return e.Term < o.Term || e.Term == o.Term && e.Index < o.Index
}

// discardIfScheduled performs a scheduled resync, and reminds the operator of the states that resyncs have set aside.
func (s *Store) discardIfScheduled(c *Config, b *backends) error {
	if err := s.discard(c, b); err != nil {
		return err
	}
	dirs, err := discardedDirs(c.Dir)
	for _, dir := range dirs {
		c.Log.Warn("Raft state from before a resync is kept: delete the directory if you do not need it, or if the disk is too full to resync", "dir", dir)
	}
	return err
}

// discard empties the log and the snapshots for a resync, unless an outage recovery needs them. It is crash-safe.
func (s *Store) discard(c *Config, b *backends) error {
	last, err := getPosition(s.Stable, resyncKey)
	if err != nil || last == (Position{}) || c.PreserveLog {
		return err
	}
	if recovers, err := exists(filepath.Join(c.Dir, PeersFile)); err != nil || recovers {
		return err
	}
	if s.Discarded.before(last) {
		if err := s.SetDiscarded(last); err != nil {
			return err
		}
	}
	owner, err := b.owner()
	if err != nil {
		return err
	}
	logs, closeLogs, err := b.openBackend(owner)
	if err != nil {
		return err
	}
	if err := errors.Join(s.setAside(c, logs, last), closeLogs()); err != nil {
		return fmt.Errorf("keep a copy in %s: %w", filepath.Join(c.Dir, discardedDir), err)
	}
	if err := errors.Join(removeSnapshots(c.Dir, func(string) bool { return true }), b.empty(BackendBolt)); err != nil {
		return err
	}
	// Truncating the WAL needs room for a new segment. With the empty BoltDB log as the owner, openAs deletes the WAL first.
	if err := s.Stable.Set(ownerKey, []byte(BackendBolt)); err != nil {
		return err
	}
	c.Log.Warn("discarded diverged Raft log and snapshots; resyncing from the leader")
	return setPosition(s.Stable, resyncKey, Position{})
}

func setPosition(stable raft.StableStore, key []byte, e Position) error {
	return stable.Set(key, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, e.Term), e.Index))
}

// getPosition returns the zero Position for a missing key.
func getPosition(stable raft.StableStore, key []byte) (Position, error) {
	b, err := stable.Get(key)
	if errors.Is(err, boltdb.ErrKeyNotFound) {
		return Position{}, nil
	}
	if err == nil && len(b) != 16 {
		err = fmt.Errorf("%s in raft.db has %d bytes, not 16", key, len(b))
	}
	if err != nil {
		return Position{}, err
	}
	return Position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}, nil
}

// Behind reports whether a position precedes the end of the discarded log.
func (s *Store) Behind(p Position) bool { return p.before(s.Discarded) }

// LastPosition returns the last entry in the log or the latest snapshot.
func LastPosition(logs raft.LogStore, snapshots raft.SnapshotStore) (last Position, err error) {
	index, err := logs.LastIndex()
	if err != nil {
		return last, err
	}
	if index > 0 {
		var e raft.Log
		if err := logs.GetLog(index, &e); err != nil {
			return last, err
		}
		last = Position{e.Term, e.Index}
	}
	metas, err := snapshots.List()
	if err == nil && len(metas) > 0 {
		if s := (Position{metas[0].Term, metas[0].Index}); last.before(s) {
			last = s
		}
	}
	return last, err
}

// ScheduleResync makes the next Open discard the log and the snapshots. last bounds the entries that may be committed.
// The zero Position cancels the resync.
func (s *Store) ScheduleResync(last Position) error { return setPosition(s.Stable, resyncKey, last) }

// SetDiscarded persists the end of a discarded log. The zero Position lifts the voting restriction.
func (s *Store) SetDiscarded(last Position) error {
	s.Discarded = last
	return setPosition(s.Stable, discardedKey, last)
}
