package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/hashicorp/raft-wal/metadb"
)

// A server that lost raft.db, its log or its snapshots could vote twice in a term or lead without entries it acknowledged. A
// crash never removes one of them, so the server refuses to start.

// missingError describes an incomplete Raft directory.
func missingError(c *Config, part, evidence string) error {
	return fmt.Errorf("%s is missing, but %s: the Raft directory %s is incomplete. If files were moved, put them back. "+
		"Otherwise, if the other servers are healthy, remove all of %s and restart to resync from the leader. "+
		"If this is the only server, remove all of %s, restart and restore a snapshot",
		part, evidence, c.Dir, c.Dir, c.Dir)
}

// checkStable fails if a log or snapshots exist without raft.db. Call it before opening raft.db creates the file.
func checkStable(c *Config) error {
	path := filepath.Join(c.Dir, "raft.db")
	if found, err := exists(path); found || err != nil {
		return err
	}
	if found, err := exists(filepath.Join(c.Dir, "wal", metadb.FileName)); err != nil {
		return err
	} else if found {
		return missingError(c, path, "there is a log in "+filepath.Join(c.Dir, "wal"))
	}
	snapshots := filepath.Join(c.Dir, "snapshots")
	entries, err := os.ReadDir(snapshots)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if e.IsDir() && !strings.HasSuffix(e.Name(), ".tmp") { // skip incomplete snapshots
			return missingError(c, path, "there are snapshots in "+snapshots)
		}
	}
	return nil
}

// checkLog fails if raft.db refers to a WAL that is missing.
func checkLog(c *Config, owner string, stable raft.StableStore, dir string) error {
	if owner != BackendWAL {
		return nil
	}
	if found, err := exists(filepath.Join(dir, metadb.FileName)); found || err != nil {
		return err
	}
	term, err := currentTerm(stable)
	if err != nil || term == 0 { // a new server
		return err
	}
	return missingError(c, "the log in "+dir, fmt.Sprintf("%s records Raft term %d", filepath.Join(c.Dir, "raft.db"), term))
}

// CheckComplete fails if the log has no persisted term or follows a missing snapshot.
func (s *Store) CheckComplete(c *Config) error {
	if c.Dir == "" {
		return nil
	}
	first, err := s.Logs.FirstIndex()
	if err != nil {
		return err
	}
	term, err := currentTerm(s.Stable)
	if err != nil {
		return err
	}
	if first > 0 && term == 0 {
		return missingError(c, "the content of "+filepath.Join(c.Dir, "raft.db"), "there is a log")
	}
	snapshots, err := s.Snapshots.List()
	if err != nil {
		return err
	}
	if first > 1 && (len(snapshots) == 0 || snapshots[0].Index < first-1) {
		return missingError(c, "a snapshot in "+filepath.Join(c.Dir, "snapshots"), fmt.Sprintf("the log begins at entry %d", first))
	}
	return nil
}

// currentTerm returns the persisted term, or 0.
func currentTerm(stable raft.StableStore) (uint64, error) {
	term, err := stable.GetUint64([]byte("CurrentTerm"))
	if errors.Is(err, boltdb.ErrKeyNotFound) {
		return 0, nil
	}
	return term, err
}

func exists(path string) (bool, error) {
	_, err := os.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
