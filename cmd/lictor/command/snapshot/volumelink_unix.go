//go:build unix

package snapshot

import (
	"os"
	"path/filepath"
	"syscall"
)

// isVolumeLink reports whether a symbolic link only moves a file to another file system, unlike one that names the latest of several
// backups. The link must belong to this user or root, and lead directly to a file of the same name.
func isVolumeLink(link string) bool {
	target, err := os.Readlink(link)
	if err != nil || filepath.Base(target) != filepath.Base(link) {
		return false
	}
	dir, _ := filepath.Split(link)
	if !filepath.IsAbs(target) {
		target = dir + target // Join would resolve ".." without regard to links
	}
	var from, to syscall.Stat_t
	if syscall.Lstat(link, &from) != nil || syscall.Lstat(target, &to) != nil {
		return false
	}
	trusted := from.Uid == 0 || int(from.Uid) == os.Geteuid()
	return trusted && from.Dev != to.Dev && to.Mode&syscall.S_IFMT == syscall.S_IFREG
}
