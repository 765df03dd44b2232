//go:build unix

package migrate

import (
	"fmt"
	"os"
	"syscall"
)

// chown gives a new file to Consul's user.
func (d *rollbackDir) chown(name string) error {
	owner := d.owner.Sys().(*syscall.Stat_t)
	if int(owner.Uid) == os.Geteuid() {
		return nil
	}
	if err := d.root.Lchown(name, int(owner.Uid), int(owner.Gid)); err != nil {
		return fmt.Errorf("%w: run the command as Consul's user or as root", err)
	}
	return nil
}
