package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

// A server that has something else than what the others have, and cannot give up a part of it (see compare and strays), begins anew: it ends, and drops its
// log and its snapshots when it is started again. It then gets all from the leader, as a new follower does.
//
// What it had in common with the others may be what a majority has acknowledged with its help, and a vote for somebody who lacks that might cost it. So it remembers
// how far that went: until its log goes as far again, it votes only for those whose logs do, and does not stand for election.

var (
	// resyncKey is set in raft.db if the server is to drop what it has: it is the end that discardedKey will have.
	resyncKey = []byte("BeginAnew")
	// discardedKey is how far the log went that the server has dropped.
	discardedKey = []byte("DroppedLogEnd")
)

// An end is the last entry of a log, which says how much that has (Ongaro and Ousterhout, 2014, 5.4.1).
type Position struct{ Term, Index uint64 }

func (e Position) before(o Position) bool {
	return e.Term < o.Term || e.Term == o.Term && e.Index < o.Index
}

// discardIfScheduled drops the log and the snapshots if that was asked for, unless the cluster is to be recovered from what this server has. It can be interrupted
// at any time.
func (s *Store) discardIfScheduled(c *Config, logs raft.LogStore) error {
	had, err := getPosition(s.Stable, resyncKey)
	if err != nil || had == (Position{}) || c.AsFound {
		return err
	}
	if recovers, err := exists(filepath.Join(c.Dir, PeersFile)); err != nil || recovers {
		return err
	}
	if s.Discarded.before(had) {
		if err := s.SetDiscarded(had); err != nil {
			return err
		}
	}
	if err := errors.Join(removeSnapshots(c.Dir, func(string) bool { return true }), dropFrom(logs, 0)); err != nil {
		return err
	}
	c.Log.Warn("dropped all that this server had, as it was of another history than what the others have")
	return setPosition(s.Stable, resyncKey, Position{})
}

func setPosition(stable raft.StableStore, key []byte, e Position) error {
	return stable.Set(key, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, e.Term), e.Index))
}

// getPosition reads an end; it is zero if there is none.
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

// behind tells whether a log that ends there lacks something of what this server has dropped.
func (s *Store) Behind(there Position) bool { return there.before(s.Discarded) }

// LastPosition finds the last entry, be it in the log or in a snapshot.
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
	have, err := snapshots.List()
	if err == nil && len(have) > 0 {
		if s := (Position{have[0].Term, have[0].Index}); last.before(s) {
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
