package local

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"lictor/internal/foundation/sys/atomicfile"
)

// rewriteAfter is the age at which a repeated registration writes a file again, so that a cleaner of old files spares it.
const rewriteAfter = time.Hour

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
		for i, u := range updates {
			if err != nil || u.content == nil {
				s.committed.Delete(u.key)
			} else if staged[i] != "" {
				s.committed.Store(u.key, time.Now())
			}
			if err != nil && staged[i] != "" {
				os.Remove(staged[i]) // if this fails, the next start removes it
			}
		}
	}()
	last := map[key]int{} // a registration may repeat a check ID, and the table keeps its last definition
	for i, u := range updates {
		last[u.key] = i
	}
	var stages []func() error
	for i, u := range updates {
		if u.content != nil && last[u.key] == i {
			stages = append(stages, func() (err error) {
				staged[i], err = s.stage(s.path(u.kind.dir(), u.id), u.content, !u.resync && s.committedRecently(u.key))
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

// committedRecently reports whether this process made a file durable within rewriteAfter. A file from before the start may never have
// been synced: it may be a fresh copy, or the previous run may have died after its rename.
func (s *store) committedRecently(k key) bool {
	at, ok := s.committed.Load(k)
	return ok && time.Since(at.(time.Time)) < rewriteAfter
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
