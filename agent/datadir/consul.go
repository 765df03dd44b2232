package datadir

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"lictor/internal/snapshot/consulsnap"
	"lictor/raftstore/storage"
)

// IsConsulServer reports whether a data directory holds a Consul server's Raft data. It changes nothing, and fails while a
// server runs there.
func IsConsulServer(dataDir string) (bool, error) {
	if consul, err := storage.WrittenByConsul(filepath.Join(dataDir, "raft")); consul || err != nil {
		return consul, err
	}
	if _, err := os.Stat(filepath.Join(dataDir, "raft", "raft.db")); err == nil {
		return false, nil
	}
	// After "lictor migrate rollback" there is only a snapshot. Package storage diagnoses unreadable ones.
	return slices.ContainsFunc(snapshotStates(dataDir), func(name string) bool {
		head, _, _ := readHead(filepath.Join(dataDir, name), 16)
		return consulsnap.HasHeader(head)
	}), nil
}

// snapshotStates lists the state files of the Raft snapshots, as slash-separated relative paths.
func snapshotStates(dataDir string) []string {
	names, _ := fs.Glob(os.DirFS(dataDir), "raft/snapshots/*[0-9]/state.bin") // an incomplete snapshot ends in .tmp
	return names
}

// digestBytes is how much of each file is hashed, so that a large log does not delay the start. That suffices: Raft stores its term
// at every start, in raft.db or wal/wal-meta.db, and BoltDB counts its transactions in a file's first two pages.
const digestBytes = 1 << 20

// raftDigests returns a digest of each of Consul's Raft files, by slash-separated relative path.
func raftDigests(dataDir string) (map[string]string, error) {
	names, err := matchFiles(dataDir, []string{"raft/raft.db", "raft/wal/wal-meta.db", "raft/wal/*.wal"})
	if err != nil {
		return nil, err
	}
	digests := map[string]string{}
	for _, name := range append(names, snapshotStates(dataDir)...) {
		head, size, err := readHead(filepath.Join(dataDir, name), digestBytes)
		if err != nil {
			return nil, err
		}
		digests[name] = fmt.Sprintf("%d:%x", size, sha256.Sum256(head))
	}
	return digests, nil
}

// readHead returns up to n bytes of a file, and its size.
func readHead(file string, n int64) (head []byte, size int64, err error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	if head, err = io.ReadAll(io.LimitReader(f, n)); err == nil {
		size, err = f.Seek(0, io.SeekEnd)
	}
	return head, size, err
}

// matchFiles lists the files that match patterns with wildcards in the last element. Unlike fs.Glob, it reports unreadable directories.
func matchFiles(root string, patterns []string) (names []string, err error) {
	for _, pattern := range patterns {
		dir, base := path.Split(pattern)
		entries, err := os.ReadDir(filepath.Join(root, dir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			if matches, _ := path.Match(base, e.Name()); matches && !e.IsDir() {
				names = append(names, dir+e.Name())
			}
		}
	}
	return names, nil
}
