package filelock

import (
	"errors"

	"golang.org/x/sys/windows"
)

// tryLock locks one byte far beyond the end of the file. Windows locks are mandatory, so locking the content would make
// backup programs fail to read it.
func tryLock(fd uintptr) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(fd), flags, 0, 1, 0, &windows.Overlapped{OffsetHigh: 1})
}

func isHeld(err error) bool { return errors.Is(err, windows.ERROR_LOCK_VIOLATION) }
