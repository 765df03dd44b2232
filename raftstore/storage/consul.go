package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// WrittenByConsul reports whether a Raft directory belongs to a Consul server. It changes nothing, and fails if another
// process has the files open.
//
// Both products use the same file names. Lictor writes ownerKey to raft.db before Raft stores a term, and never uses the
// WAL's stable store. A Consul server has only Raft's own keys, in one or the other.
func WrittenByConsul(dir string) (bool, error) {
	keys, err := stableKeys(filepath.Join(dir, "raft.db"), "conf")
	if err == nil && len(keys) == 0 {
		keys, err = stableKeys(filepath.Join(dir, "wal", metadb.FileName), metadb.StableBucket)
	}
	ours := slices.ContainsFunc(keys, func(key string) bool {
		return key != "CurrentTerm" && key != "LastVoteTerm" && key != "LastVoteCand"
	})
	return len(keys) > 0 && !ours, err
}

// stableKeys lists the keys of a bucket. A missing or corrupt file has none: Open diagnoses those.
func stableKeys(path, bucket string) (keys []string, err error) {
	existing := func(name string, _ int, _ fs.FileMode) (*os.File, error) { return os.Open(name) } // ReadOnly alone creates the file
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true, Timeout: lockTimeout, OpenFile: existing})
	switch {
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, fmt.Errorf("%s is locked by another process", path)
	case errors.Is(err, fs.ErrPermission):
		return nil, err
	case err != nil:
		return nil, nil
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte(bucket))
		if b == nil {
			return nil
		}
		return b.ForEach(func(key, _ []byte) error {
			keys = append(keys, string(key))
			return nil
		})
	})
	return keys, err
}
