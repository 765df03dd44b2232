package local

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"lictor/internal/foundation/sys/atomicfile"
)

// A fileUpdate replaces or deletes the file of a service or check.
type fileUpdate struct {
	key
	content record // nil deletes the file
	resync  bool   // an earlier change may not be durable
}

func (k kind) dir() string {
	if k == serviceKind {
		return "services"
	}
	return "checks"
}

// commit applies updates durably. It writes all content before the first rename, so a full disk changes nothing. Services become
// durable before any check changes, so a crash cannot orphan a moved check or strip a service that is being deregistered of its
// checks. On error, modified reports whether any file may have changed.
func (s *store) commit(updates []fileUpdate) (modified bool, err error) {
	if s.dir == "" {
		return false, nil
	}
	staged := make([]string, len(updates))
	defer func() {
		for _, path := range staged {
			if err != nil && path != "" {
				os.Remove(path) // if this fails, the next start removes it
			}
		}
	}()
	maySkip := slices.ContainsFunc(updates, func(u fileUpdate) bool { return u.content != nil }) && s.syncInherited()
	var stages []func() error
	for i, u := range updates {
		if u.content != nil {
			stages = append(stages, func() (err error) {
				staged[i], err = s.stage(s.path(u.kind.dir(), u.id), u.content, maySkip && !u.resync)
				return err
			})
		}
	}
	if err := s.together(stages); err != nil {
		return false, err
	}
	if err := s.publish(serviceKind, updates, staged); err != nil {
		return true, err
	}
	return true, s.publish(checkKind, updates, staged)
}

// syncInherited reports whether the files of the previous run are durable, and tries to make them so. That run may have died between
// a rename and its directory's sync.
func (s *store) syncInherited() bool {
	if s.inheritedSynced.Load() {
		return true
	}
	for _, dir := range []string{"", serviceKind.dir(), checkKind.dir()} {
		if s.syncDir(filepath.Join(s.dir, dir)) != nil {
			return false // the commit then writes every file, and reports its own errors
		}
	}
	s.inheritedSynced.Store(true)
	return true
}

// stage writes and syncs a temporary file beside path, unless skipEqual is set and path has that content. Encrypted content is never
// equal. It returns the file's name if it was created, also on error.
func (s *store) stage(path string, value record, skipEqual bool) (string, error) {
	content, err := s.encode(path, value)
	if err != nil {
		return "", err
	}
	if skipEqual {
		if saved, err := os.ReadFile(path); err == nil && bytes.Equal(saved, content) {
			return "", nil
		}
	}
	var f *os.File
	err = s.withDirs(func() (err error) {
		f, err = os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*"+atomicfile.Temporary)
		return err
	})
	if err != nil {
		return "", err
	}
	if _, err = f.Write(content); err == nil {
		err = s.syncFile(f)
	}
	return f.Name(), errors.Join(err, f.Close())
}

// publish renames and deletes the files of one directory, and syncs it. Concurrent calls share an fsync.
func (s *store) publish(k kind, updates []fileUpdate, staged []string) error {
	changed := false
	for i, u := range updates {
		if u.kind != k || (u.content != nil && staged[i] == "") {
			continue
		}
		var err error
		if path := s.path(k.dir(), u.id); u.content != nil {
			err = atomicfile.Rename(staged[i], path)
		} else if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
			changed = changed || u.resync
			continue
		}
		if err != nil {
			return err
		}
		changed = true
	}
	if !changed {
		return nil
	}
	_, err := s.dirSyncs[k].Do(context.Background(), func(context.Context) (struct{}, error) {
		if err := s.withDirs(func() error { return s.syncDir(filepath.Join(s.dir, k.dir())) }); err != nil {
			return struct{}{}, err
		}
		return struct{}{}, s.syncNewDirs()
	})
	return err
}
