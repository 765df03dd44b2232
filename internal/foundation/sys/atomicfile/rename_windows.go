package atomicfile

import (
	"errors"
	"os"
	"time"

	"golang.org/x/sys/windows"
)

// renameTimeout limits the retries while another process, such as a virus scanner, has either file open.
const renameTimeout = 2 * time.Second

// Rename renames a closed file, replacing the target, and writes the new name through to the disk.
func Rename(from, to string) error {
	for deadline := time.Now().Add(renameTimeout); ; time.Sleep(20 * time.Millisecond) {
		err := move(from, to)
		if err == nil {
			return nil
		}
		inUse := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !inUse || time.Now().After(deadline) {
			return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
		}
	}
}

func move(from, to string) error {
	source, err := windows.UTF16PtrFromString(from)
	if err != nil {
		return err
	}
	target, err := windows.UTF16PtrFromString(to)
	if err != nil {
		return err
	}
	return windows.MoveFileEx(source, target, windows.MOVEFILE_REPLACE_EXISTING|windows.MOVEFILE_WRITE_THROUGH)
}

// SyncDir does nothing: Windows documents no way to sync a directory, so Rename writes through instead.
func SyncDir(string) error { return nil }
