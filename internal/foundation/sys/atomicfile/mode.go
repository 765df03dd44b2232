package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// IgnoreFixedMode takes the result of a chmod on a file that the caller has just created. It returns nil if the volume refused the
// call, as SMB shares do, where the mount decides all modes.
func IgnoreFixedMode(err error) error {
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// WorldReadable reports whether the modes of a regular file and of its directory let all users read it. It is false on Windows,
// which uses ACLs.
func WorldReadable(path string) bool {
	file, err := os.Stat(path)
	if err != nil || runtime.GOOS == "windows" || !file.Mode().IsRegular() || file.Mode()&0o004 == 0 {
		return false
	}
	dir, err := os.Stat(filepath.Dir(path))
	return err == nil && dir.Mode()&0o001 != 0
}
