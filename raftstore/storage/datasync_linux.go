package storage

import (
	"errors"
	"os"
	"syscall"

	"github.com/hashicorp/raft-wal/types"
)

// syncData makes a file's content and size durable. Unlike Sync it leaves out the modification time, which would cost a commit of
// the file system's journal.
func syncData(file types.WritableFile) error {
	f, ok := file.(osFile)
	if !ok {
		return file.Sync()
	}
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := conn.Control(func(fd uintptr) {
		for err = syscall.EINTR; errors.Is(err, syscall.EINTR); {
			err = syscall.Fdatasync(int(fd))
		}
	})
	if closed != nil {
		err = os.ErrClosed
	}
	if err != nil {
		return &os.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return nil
}

// An osFile is an os.File, or raft-wal's wrapper of one.
type osFile interface {
	syscall.Conn
	Name() string
}
