package local

import (
	"crypto/md5"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"lictor/internal/foundation/sys/atomicfile"
)

// path returns the file for an ID in a subdirectory of the store.
func (s *store) path(dir, id string) string {
	if s.md5Names {
		return filepath.Join(s.dir, dir, fmt.Sprintf("%x", md5.Sum([]byte(id))))
	}
	return filepath.Join(s.dir, dir, fmt.Sprintf("%x", sha256.Sum256([]byte(id))))
}

func (s *store) servicePath(id string) string  { return s.path("services", id) }
func (s *store) defaultsPath(id string) string { return s.path("services/configs", id) }
func (s *store) statePath(id string) string    { return s.path("checks/state", id) }

// onlyMD5Names reports whether files are named by MD5 and none by SHA-256, as in a directory of Consul 1.7. That version
// cannot delete a registration under another name.
func onlyMD5Names(files []string) bool {
	found := false
	for _, path := range files {
		switch len(filepath.Base(path)) {
		case 2 * sha256.Size:
			return false
		case 2 * md5.Size:
			found = true
		}
	}
	return found
}

// rename moves a file to the name that updates and deregistrations use. If both exist, the newer content wins.
func (s *store) rename(from, to string) error {
	source, err := os.Stat(from)
	if err != nil {
		return err
	}
	if target, err := os.Stat(to); err != nil || target.ModTime().Before(source.ModTime()) {
		content, err := s.atRest.ReadFile(from) // encryption binds the content to the file name
		if err != nil {
			return err
		}
		if err := atomicfile.Replace(to, s.atRest.Encrypt(to, content), 0o600); err != nil {
			return err
		}
	}
	return os.Remove(from)
}
