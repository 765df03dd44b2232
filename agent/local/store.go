package local

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"lictor/internal/foundation/atrest"
	"lictor/internal/foundation/coalesce"
	"lictor/internal/foundation/sys/atomicfile"
)

// A store persists registrations in the data directory, one JSON file each, named by the hash of the ID:
//
//	services/<hash>          services registered through the HTTP API
//	services/configs/<hash>  Consul's cache of central defaults; not read, and removed with the service
//	checks/<hash>            checks registered through the HTTP API, and maintenance mode
//	checks/state/<hash>      the last state of a TTL check
//
// A store without a directory persists nothing. Callers serialize the access to each file.
type store struct {
	dir    string
	log    *slog.Logger
	atRest *atrest.Keyring // encrypts the files

	syncFile func(*os.File) error
	syncDir  func(dir string) error
	dirSyncs [checkKind + 1]coalesce.Group[struct{}] // by kind
	together func([]func() error) error              // see changeLocks.together

	committed sync.Map // the time.Time at which commit last wrote each existing file, by key

	recreating sync.Mutex  // serializes recreateDirs
	newDirs    atomic.Bool // recreateDirs has created a directory whose name may not be durable yet

	md5Names bool // the hash is MD5 instead of SHA-256

	quarantined map[string]bool // the original paths of the quarantined check files; constant after the start
}

// open creates the directories and detects how their files are named.
func (s *store) open() error {
	if s.dir == "" {
		return nil
	}
	existed := s.has(filepath.Join(s.dir, "services")) && s.has(filepath.Join(s.dir, "checks"))
	for _, d := range storeDirs() {
		if err := os.MkdirAll(filepath.Join(s.dir, d), 0o700); err != nil {
			return err
		}
	}
	if !existed {
		if err := s.syncDir(s.dir); err != nil {
			return err
		}
	}
	files, err := s.files()
	s.md5Names = onlyMD5Names(files)
	return err
}

// has reports whether a file exists.
func (s *store) has(path string) bool {
	_, err := os.Stat(path)
	return s.dir != "" && err == nil
}

// encode returns the content of the file at path: value as JSON, encrypted if encryption is on.
func (s *store) encode(path string, value any) ([]byte, error) {
	content, err := json.Marshal(value)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", path, err)
	}
	return s.atRest.Encrypt(path, content), nil
}

// write atomically replaces a file. Unlike commit, it does not sync, so the file may not survive a power loss. If there is no
// room for a second file, it overwrites the existing one, so readers must tolerate a torn file.
func (s *store) write(path string, value any) error {
	if s.dir == "" {
		return nil
	}
	content, err := s.encode(path, value)
	if err != nil {
		return err
	}
	return replace(path, content)
}

// replace is write for encoded content.
func replace(path string, content []byte) error {
	next := path + atomicfile.Temporary
	if err := os.WriteFile(next, content, 0o600); err != nil {
		os.Remove(next)
		if overwrite(path, content) == nil {
			return nil
		}
		return err
	}
	return atomicfile.Rename(next, path)
}

// overwrite replaces the content of an existing file in its own blocks. It grows the file first, so that a full disk changes nothing.
func overwrite(path string, content []byte) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if size := info.Size(); size < int64(len(content)) {
		if _, err := f.WriteAt(content[size:], size); err != nil {
			return errors.Join(err, f.Truncate(size))
		}
	}
	if _, err := f.WriteAt(content, 0); err != nil {
		return err
	}
	return f.Truncate(int64(len(content)))
}

// remove deletes a file if it exists.
func (s *store) remove(path string) error {
	if s.dir == "" {
		return nil
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// loadAll returns one record per ID from a subdirectory. It quarantines corrupt files and renames misnamed ones.
func loadAll[T record](s *store, dir string) ([]*T, error) {
	if s.dir == "" {
		return nil, nil
	}
	files, err := os.ReadDir(filepath.Join(s.dir, dir))
	if err != nil {
		return nil, err
	}
	var all []*T
	misnamed := map[string]string{} // current path to expected path
	for _, f := range files {
		path := filepath.Join(s.dir, dir, f.Name())
		if f.IsDir() || strings.HasSuffix(path, quarantineSuffix) {
			continue
		}
		if strings.HasSuffix(path, atomicfile.Temporary) { // left by a crash during a write
			os.Remove(path)
			continue
		}
		v, err := load[T](s.atRest, path)
		var missing *atrest.MissingKey
		if errors.As(err, &missing) || errors.Is(err, fs.ErrPermission) {
			return nil, err
		}
		if err != nil {
			s.quarantine(path, err)
			continue
		}
		if want := s.path(dir, (*v).id()); !strings.EqualFold(path, want) { // the file system may ignore case
			misnamed[path] = want
		}
		all = append(all, v)
	}
	if len(misnamed) == 0 {
		return all, nil
	}
	for _, path := range sortedKeys(misnamed) {
		s.log.Warn("renaming registration file; if both files exist, the newer one is kept", "file", path, "to", misnamed[path])
		if err := s.rename(path, misnamed[path]); err != nil {
			return nil, fmt.Errorf("rename registration file: %w", err)
		}
	}
	return loadAll[T](s, dir)
}

// files returns the paths of all files, including quarantined but not temporary ones.
func (s *store) files() ([]string, error) {
	var all []string
	for _, dir := range storeDirs() {
		var entries []fs.DirEntry
		err := s.withDirs(func() (err error) {
			entries, err = os.ReadDir(filepath.Join(s.dir, dir))
			return err
		})
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if !e.IsDir() && !strings.HasSuffix(e.Name(), atomicfile.Temporary) {
				all = append(all, filepath.Join(s.dir, dir, e.Name()))
			}
		}
	}
	return all, nil
}

var errIncomplete = errors.New("registration file is missing required fields")

func load[T record](ring *atrest.Keyring, path string) (*T, error) {
	content, err := ring.ReadFile(path)
	if err != nil {
		return nil, err
	}
	v := new(T)
	if err := json.Unmarshal(content, v); err != nil {
		return nil, err
	}
	if (*v).id() == "" {
		return nil, errIncomplete
	}
	return v, nil
}

// quarantineSuffix is appended to the name of a corrupt file.
const quarantineSuffix = ".damaged"

func (s *store) quarantine(path string, reason error) {
	s.log.Warn("quarantined corrupt registration file; register its service or check again", "file", path, "moved_to", path+quarantineSuffix, "error", reason)
	if err := atomicfile.Rename(path, path+quarantineSuffix); err != nil {
		s.log.Warn("failed to quarantine corrupt registration file", "file", path, "error", err)
	}
}

// findQuarantined lists the quarantined check files, including those of earlier starts.
func (s *store) findQuarantined() error {
	if s.dir == "" {
		return nil
	}
	dir := filepath.Join(s.dir, "checks")
	files, err := os.ReadDir(dir)
	s.quarantined = map[string]bool{}
	for _, f := range files {
		if name, ok := strings.CutSuffix(f.Name(), quarantineSuffix); ok {
			s.quarantined[filepath.Join(dir, name)] = true
		}
	}
	return err
}

// wasQuarantined reports whether a check had a quarantined file at the start. It does no I/O.
func (s *store) wasQuarantined(checkID string) bool {
	return len(s.quarantined) > 0 && s.quarantined[s.path("checks", checkID)]
}

// removeQuarantined deletes the quarantined file of a check, so that the next start does not miss that check.
func (s *store) removeQuarantined(checkID string) error {
	if !s.wasQuarantined(checkID) {
		return nil
	}
	return s.remove(s.path("checks", checkID) + quarantineSuffix)
}
