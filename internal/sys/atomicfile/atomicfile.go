// Package atomicfile updates files atomically and durably. A power loss leaves either the old or the new content, and
// always the new content once the call has returned successfully.
//
// Always sync through os.File.Sync, as raft-wal and bbolt do on macOS and FreeBSD. On macOS it issues F_FULLFSYNC, whereas
// fsync(2) leaves the data in the drive's cache.
package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Temporary ends the names of files that Replace has not given their own yet. A process that is killed leaves one beside the
// file; whoever reads all files of a directory must leave these out, and may remove them.
const Temporary = ".tmp"

// Replace writes a file with this content and mode, or replaces the one that is there, as a whole or not at all. It blocks
// until both the content and the name are on the disk. After an error the old file is untouched, unless the error is that
// of the directory's fsync: then either may be found after a loss of power.
func Replace(path string, content []byte, mode os.FileMode) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, filepath.Base(path)+".*"+Temporary)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err == nil {
		err = f.Chmod(mode)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return SyncDir(dir)
}

// ReplaceOrOverwrite is Replace for a path that an operator has chosen. If the file is writable but cannot be replaced,
// because its directory is read-only or it is a mount point, it is overwritten in place: not atomically, and with the owner
// and mode that it has.
func ReplaceOrOverwrite(path string, content []byte, mode os.FileMode) error {
	err := Replace(path, content, mode)
	if !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EBUSY) {
		return err
	}
	f, openErr := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
	if openErr != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}
