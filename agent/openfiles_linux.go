package agent

import (
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// tryOpenFiles fails if a file that this process has open is on a hung mount, because execve would wait to close it.
func (p process) tryOpenFiles() error {
	links, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
	for _, link := range links {
		path, _ := os.Readlink(link)
		if !filepath.IsAbs(path) { // a socket or pipe, or closed by now
			continue
		}
		fd, _ := strconv.Atoi(filepath.Base(link))
		if flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0); err != nil || flags&unix.FD_CLOEXEC == 0 {
			continue // execve leaves an inherited file open, such as standard output
		}
		err := p.files.Run(p.ctx, "check the open file "+path, func() error {
			_ = syscall.Statfs(link, new(syscall.Statfs_t)) // an error is a response too
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
