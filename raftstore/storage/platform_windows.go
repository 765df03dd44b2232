package storage

import (
	"errors"
	"os"
)

// CheckPlatform refuses persistent Raft storage: the WAL depends on syncing directories and removing open files.
func CheckPlatform() error {
	return errors.New("persistent servers are not supported on Windows; run a client agent or -dev here, and servers on Linux")
}

func mapped(*os.File) (content []byte, unmap func(), err error) { return nil, nil, CheckPlatform() }

func freeSpace(string) (bytes int64, known bool) { return 0, false }
