//go:build unix

package raftstore

import (
	"fmt"
	"syscall"
)

// directoryID returns a value that survives a rename or remount of a directory and differs for a file-level copy: its
// inode number. The device number is left out because it changes when a volume is attached to another host.
func directoryID(dir string) (string, error) {
	var stat syscall.Stat_t
	if err := syscall.Stat(dir, &stat); err != nil {
		return "", fmt.Errorf("stat %s: %w", dir, err)
	}
	return fmt.Sprint(stat.Ino), nil
}
