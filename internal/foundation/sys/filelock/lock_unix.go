//go:build unix

package filelock

import (
	"errors"

	"golang.org/x/sys/unix"
)

func tryLock(fd uintptr) error { return unix.Flock(int(fd), unix.LOCK_EX|unix.LOCK_NB) }

// isHeld includes EACCES, which network file systems may return for a conflict.
func isHeld(err error) bool { return errors.Is(err, unix.EWOULDBLOCK) || errors.Is(err, unix.EACCES) }
