package local

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// storeDirs returns the store's directories, parents first.
func storeDirs() []string { return []string{"services", "checks", filepath.Join("checks", "state")} }

// withDirs calls use, and calls it once more if a directory was missing. Cleaners of temporary files remove empty directories.
func (s *store) withDirs(use func() error) error {
	if err := use(); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.recreateDirs(); err != nil {
		return err
	}
	return use()
}

// recreateDirs creates the missing directories. It never creates the data directory, which holds the lock and the node ID and so
// is never empty.
func (s *store) recreateDirs() error {
	s.recreating.Lock()
	defer s.recreating.Unlock()
	for _, dir := range storeDirs() {
		path := filepath.Join(s.dir, dir)
		if s.has(path) {
			continue
		}
		s.newDirs.Store(true)
		if err := os.Mkdir(path, 0o700); err != nil {
			return err
		}
		s.log.Warn("a directory in data_dir was removed; created it again. Exclude data_dir from cleaners of temporary files", "directory", path)
	}
	err := s.syncNewDirs()
	if err == nil {
		s.newDirs.Store(false)
	}
	return err
}

// syncNewDirs makes the names of recreated directories durable. A commit calls it too, because it may have found a directory that
// another one has not synced yet.
func (s *store) syncNewDirs() error {
	if !s.newDirs.Load() {
		return nil
	}
	return s.syncDir(s.dir)
}
