//go:build unix

package logging

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// isDeleted reports whether the open file has no name any more. A file that was only moved still has one.
func (r *rotatingFile) isDeleted() bool {
	if r.file == nil || r.special {
		return false
	}
	opened, err := r.file.Stat()
	if err != nil || opened.Sys().(*syscall.Stat_t).Nlink > 0 {
		return false
	}
	named, err := os.Stat(r.path) // some file systems count no links
	return errors.Is(err, fs.ErrNotExist) || (err == nil && !os.SameFile(opened, named))
}
