package observe

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// An appendFile appends to the file that a path names at the time of each write, so that rotation needs no signal. It never
// renames or truncates the file, which other proxies on the host may share. Its owner must serialize calls.
type appendFile struct {
	path   string
	file   *os.File // nil while closed
	opened fs.FileInfo
}

// Write opens the file again if it was renamed or removed, or if the last write failed.
func (f *appendFile) Write(lines []byte) (int, error) {
	if !f.isCurrent() {
		if err := f.open(); err != nil {
			return 0, err
		}
	}
	n, err := f.file.Write(lines)
	if err != nil {
		return n, errors.Join(err, f.close())
	}
	return n, nil
}

func (f *appendFile) isCurrent() bool {
	if f.file == nil {
		return false
	}
	named, err := os.Stat(f.path)
	return err == nil && os.SameFile(named, f.opened)
}

// open replaces the open file, if there is one.
func (f *appendFile) open() error {
	if err := f.close(); err != nil {
		return err
	}
	// O_NONBLOCK makes a named pipe without a reader fail instead of hang.
	file, err := os.OpenFile(f.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o640)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	f.file, f.opened = file, info
	return nil
}

func (f *appendFile) close() error {
	if f.file == nil {
		return nil
	}
	err := f.file.Close()
	f.file = nil
	return err
}
