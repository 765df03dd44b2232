package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"lictor/agent/datadir"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/foundation/sys/filelock"
)

// Paths in the data directory.
const (
	rollbackSubdir  = "rollback"
	rollbackLock    = rollbackSubdir + "/lock"
	stagedDir       = rollbackSubdir + "/staged"
	fingerprintFile = "raft/lictor-rollback"
)

func replacedDir(run int) string { return fmt.Sprintf("%s/replaced-%d", rollbackSubdir, run) }

// A rollbackDir stages files in a Consul data directory, and then moves them into place. The command may run as root in a
// directory that another user controls, so no write follows a link out of it.
type rollbackDir struct {
	root  *os.Root
	lock  *os.File
	owner fs.FileInfo // a file of Consul's user
}

// openRollbackDir excludes other runs, and discards what an interrupted one has staged.
func openRollbackDir(path string) (*rollbackDir, error) {
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	d := &rollbackDir{root: root}
	for _, name := range []string{"raft", rollbackSubdir, datadir.Subdir} { // The directory itself may be a mount point of root.
		if d.owner, err = root.Stat(name); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if err == nil {
		err = d.mkdirAll(rollbackSubdir)
	}
	if err == nil {
		d.lock, err = root.OpenFile(rollbackLock, os.O_CREATE|os.O_RDWR, 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	if err := filelock.TryLock(d.lock); err != nil {
		if errors.Is(err, filelock.ErrHeld) {
			err = fmt.Errorf("another rollback is running in %s", path)
		}
		return nil, errors.Join(err, d.lock.Close(), root.Close())
	}
	if err := cmp.Or(d.chown(rollbackLock), root.RemoveAll(stagedDir)); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func (d *rollbackDir) close() {
	_ = d.root.RemoveAll(stagedDir) // frees a full disk; the next run tries again
	d.lock.Close()
	d.root.Close()
}

func (d *rollbackDir) has(name string) bool {
	_, err := d.root.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

func (d *rollbackDir) syncDir(name string) error {
	return atomicfile.SyncDir(filepath.Join(d.root.Name(), name))
}

// mkdirAll durably creates the missing directories, for Consul's user.
func (d *rollbackDir) mkdirAll(name string) error {
	if d.has(name) {
		return nil
	}
	if err := d.mkdirAll(filepath.Dir(name)); err != nil {
		return err
	}
	if err := d.root.Mkdir(name, 0o700); err != nil {
		return err
	}
	if err := d.chown(name); err != nil {
		return errors.Join(err, d.root.Remove(name))
	}
	return d.syncDir(filepath.Dir(name))
}

// stage durably writes the future content of a file.
func (d *rollbackDir) stage(name string, content io.Reader) error {
	name = filepath.Join(stagedDir, name)
	if err := d.mkdirAll(filepath.Dir(name)); err != nil {
		return err
	}
	file, err := d.root.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return cmp.Or(err, d.chown(name), file.Sync(), file.Close(), d.syncDir(filepath.Dir(name)))
}

// replace moves each name to a new directory, which it returns, and puts the staged one in its place. Either may be absent.
func (d *rollbackDir) replace(names []string) (aside string, err error) {
	for run := 1; ; run++ {
		aside = replacedDir(run)
		if _, err := d.root.Lstat(aside); errors.Is(err, fs.ErrNotExist) {
			break
		} else if err != nil {
			return "", err
		}
	}
	for _, name := range names {
		if err := d.move(name, filepath.Join(aside, name)); err != nil {
			return "", err
		}
		if err := d.move(filepath.Join(stagedDir, name), name); err != nil {
			return "", err
		}
	}
	return aside, nil
}

func (d *rollbackDir) move(from, to string) error {
	if !d.has(from) {
		return nil
	}
	if err := d.mkdirAll(filepath.Dir(to)); err != nil {
		return err
	}
	if err := d.root.Rename(from, to); err != nil {
		return err
	}
	return cmp.Or(d.syncDir(filepath.Dir(to)), d.syncDir(filepath.Dir(from)))
}
