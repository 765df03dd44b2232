package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"

	"lictor/internal/sys/atomicfile"
)

// A server that has something else than what the others have, and cannot give up a part of it (see compare and strays), begins anew: it ends, and drops its
// log and its snapshots when it is started again. It then gets all from the leader, as a new follower does.
//
// What it had in common with the others may be what a majority has acknowledged with its help, and a vote for somebody who lacks that might cost it. So it remembers
// how far that went: until its log goes as far again, it votes only for those whose logs do, and does not stand for election.

var (
	// anewKey is set in raft.db if the server is to drop what it has: it is the end that droppedKey will have.
	anewKey = []byte("BeginAnew")
	// droppedKey is how far the log went that the server has dropped.
	droppedKey = []byte("DroppedLogEnd")
)

var (
	errForeign = errors.New("this server has another history, and begins anew")
	errBehind  = errors.New("this server has begun anew, and votes for nobody who lacks what it had")
)

// An end is the last entry of a log, which says how much that has (Ongaro and Ousterhout, 2014, 5.4.1).
type end struct{ term, index uint64 }

func (e end) before(o end) bool { return e.term < o.term || e.term == o.term && e.index < o.index }

// beginAnew makes this server drop what it has, for which it has to be started again. Of entries up to a term, only those before an index can be committed:
// the leader has something else there.
func (n *Node) beginAnew(term, index uint64) error {
	if err := setEnd(n.store.stable, anewKey, end{term, index - 1}); err != nil {
		return fmt.Errorf("%s%w", diskFails, err)
	}
	n.Log.Warn("the leader has another history than this server, as after a snapshot that was restored while servers were cut off: "+
		"this server drops all that it has when it is started again, and takes over what the leader has", "from", index)
	n.halt(errors.New("its Raft log has diverged from the leader's; the next start discards it and resyncs from the leader"))
	return errForeign
}

// dropAll drops the log and the snapshots if that was asked for, unless the cluster is to be recovered from what this server has. It can be interrupted
// at any time.
func (s *storage) dropAll(c *Config, logs raft.LogStore) error {
	had, err := getEnd(s.stable, anewKey)
	if err != nil || had == (end{}) || c.asFound {
		return err
	}
	if recovers, err := exists(filepath.Join(c.Dir, peersFile)); err != nil || recovers {
		return err
	}
	if s.dropped.before(had) {
		s.dropped = had
		if err := setEnd(s.stable, droppedKey, had); err != nil {
			return err
		}
	}
	if err := errors.Join(removeSnapshots(c.Dir, func(string) bool { return true }), dropFrom(logs, 0)); err != nil {
		return err
	}
	c.Log.Warn("dropped all that this server had, as it was of another history than what the others have")
	return setEnd(s.stable, anewKey, end{})
}

// forgetDropped makes what this server has all that counts.
func (s *storage) forgetDropped() error {
	s.dropped = end{}
	return setEnd(s.stable, droppedKey, end{})
}

func setEnd(stable raft.StableStore, key []byte, e end) error {
	return stable.Set(key, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, e.term), e.index))
}

// getEnd reads an end; it is zero if there is none.
func getEnd(stable raft.StableStore, key []byte) (end, error) {
	b, err := stable.Get(key)
	if errors.Is(err, boltdb.ErrKeyNotFound) {
		return end{}, nil
	}
	if err == nil && len(b) != 16 {
		err = fmt.Errorf("%s in raft.db has %d bytes, not 16", key, len(b))
	}
	if err != nil {
		return end{}, err
	}
	return end{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}, nil
}

// A ballot keeps a server from voting for itself while its log is behind what it has dropped. Raft asks nobody else where that is the only one with a vote, as it
// may be by the first entries of the log.
type ballot struct {
	raft.StableStore
	store *storage
	own   []byte // its address, as Raft notes whom it has voted for
}

func (b ballot) Set(key, value []byte) error {
	if string(key) == "LastVoteCand" && bytes.Equal(value, b.own) && b.store.dropped != (end{}) {
		if last, err := endOf(b.store.logs, b.store.snapshots); err != nil || b.store.behind(last) {
			return errBehind
		}
	}
	return b.StableStore.Set(key, value)
}

// removeSnapshots removes snapshots from the disk, by the names of their directories.
func removeSnapshots(dir string, which func(name string) bool) error {
	dir = filepath.Join(dir, "snapshots")
	have, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, s := range have {
		if which(s.Name()) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, s.Name())))
		}
	}
	return errors.Join(err, atomicfile.SyncDir(dir))
}

// unfinished tells whether the directory of a snapshot is of one that was not written to its end.
func unfinished(name string) bool { return strings.HasSuffix(name, ".tmp") }

// behind tells whether a log that ends there lacks something of what this server has dropped.
func (s *storage) behind(there end) bool { return there.before(s.dropped) }

// endOf finds the last entry, be it in the log or in a snapshot.
func endOf(logs raft.LogStore, snapshots raft.SnapshotStore) (last end, err error) {
	index, err := logs.LastIndex()
	if err != nil {
		return last, err
	}
	if index > 0 {
		var e raft.Log
		if err := logs.GetLog(index, &e); err != nil {
			return last, err
		}
		last = end{e.Term, e.Index}
	}
	have, err := snapshots.List()
	if err == nil && len(have) > 0 {
		if s := (end{have[0].Term, have[0].Index}); last.before(s) {
			last = s
		}
	}
	return last, err
}
