package snapshot

import (
	"cmp"
	"crypto/rand"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// createUnlinked creates a file that disappears when it is closed or the process exits.
func createUnlinked(dir string) (*os.File, error) {
	path := filepath.Join(cmp.Or(dir, os.TempDir()), "restore-"+rand.Text())
	return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDWR|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0o600)
}
