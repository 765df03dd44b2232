package envoy

import (
	"os"

	"golang.org/x/sys/unix"
)

// anonymousFile returns a file that exists only in memory.
func anonymousFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("envoy-bootstrap", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "envoy-bootstrap"), nil
}
