package atomicfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ErrNotRegular means that a path names a directory, a device, a pipe or a socket, which must not be replaced.
var ErrNotRegular = errors.New("not a regular file")

// Target returns the name under which to replace the file at a path that an operator has chosen: the path itself, or what it links
// to. The file need not exist.
//
// The kernel may refuse to follow another user's link in a shared directory such as /tmp. So Target lets the kernel follow the link
// first, and checks that the name leads to the same file.
func Target(path string) (string, error) {
	info, err := os.Stat(path)
	dangling := errors.Is(err, fs.ErrNotExist)
	switch {
	case err == nil && !info.Mode().IsRegular():
		return "", fmt.Errorf("%s: %w", path, ErrNotRegular)
	case !isLink(path):
		return path, nil
	case dangling:
		info, err = createThrough(path)
	}
	if err != nil {
		return "", err
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	found, err := os.Lstat(target)
	if err != nil || !os.SameFile(info, found) {
		return "", fmt.Errorf("the symbolic link %s changed while it was followed", path)
	}
	if dangling && found.Size() == 0 {
		return target, os.Remove(target)
	}
	return target, nil
}

func isLink(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode()&fs.ModeSymlink != 0
}

// createThrough creates the empty target of a dangling link.
func createThrough(link string) (fs.FileInfo, error) {
	f, err := os.OpenFile(link, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	return info, errors.Join(err, f.Close())
}
