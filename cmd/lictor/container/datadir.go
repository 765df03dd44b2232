package container

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// ExplainDataDir adds the container's user to an error about a data directory that this user may not write. A bind mount
// belongs to root by default. Other errors are returned unchanged.
func ExplainDataDir(err error, dir string) error {
	denied, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(denied, fs.ErrPermission) || dir == "" {
		return err
	}
	if below, relErr := filepath.Rel(dir, denied.Path); relErr != nil || !filepath.IsLocal(below) {
		return err
	}
	return fmt.Errorf("%w\nThe data directory %s must be writable by user %d. Run \"chown -R %[3]d:%d\" on the volume, or set fsGroup in Kubernetes",
		err, dir, os.Getuid(), os.Getgid())
}
