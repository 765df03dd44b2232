// Package filelock takes exclusive file locks, which the operating system releases when the process exits.
package filelock

import "os"

// TryLock locks f until it is closed. It fails at once if another open file holds the lock.
func TryLock(f *os.File) error { return tryLock(f.Fd()) }
