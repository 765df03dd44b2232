// Package filelock takes exclusive file locks, which the operating system releases when the process exits.
package filelock

import (
	"errors"
	"fmt"
	"os"
)

// ErrHeld means that another open file holds the lock.
var ErrHeld = errors.New("another process holds the lock")

// TryLock locks f until it is closed. It fails at once with ErrHeld, or with another error if the file cannot be locked at all.
func TryLock(f *os.File) error { return explain(f.Name(), tryLock(f.Fd())) }

func explain(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case isHeld(err):
		return ErrHeld
	}
	return fmt.Errorf("cannot lock %s: %w; use a volume that supports file locks (flock)", path, err)
}
