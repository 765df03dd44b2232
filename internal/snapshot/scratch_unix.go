//go:build unix

package snapshot

import (
	"errors"
	"os"
)

// createUnlinked creates a file that disappears when it is closed or the process exits.
func createUnlinked(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, "restore-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
