//go:build unix

package atomicfile

import (
	"errors"
	"os"
)

// Rename renames a closed file, replacing the target. Call SyncDir afterwards to make the new name durable.
func Rename(from, to string) error { return os.Rename(from, to) }

// SyncDir blocks until the names in a directory are on the disk.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
