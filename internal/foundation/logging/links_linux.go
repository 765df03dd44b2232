package logging

import (
	"os"

	"golang.org/x/sys/unix"
)

// hasCachedLink reports whether the kernel's cached attributes show that the file has a name. Unlike fstat, it sends no request to
// a network mount, so it neither flushes buffered writes nor hangs.
func hasCachedLink(file *os.File) bool {
	var stat unix.Statx_t
	err := unix.Statx(int(file.Fd()), "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_NLINK, &stat)
	return err == nil && stat.Nlink > 0
}
