//go:build unix

package envoy

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// execEnvoy replaces this process with Envoy and returns only on failure. The configuration contains the ACL token,
// so Envoy inherits it as a file without a name.
func execEnvoy(binary string, config []byte, args []string) error {
	file, err := anonymousFile()
	if err != nil {
		return fmt.Errorf("create bootstrap file: %w", err)
	}
	defer file.Close()
	if _, err := file.WriteAt(config, 0); err != nil { // keeps the offset, which /dev/fd shares on macOS
		return fmt.Errorf("write bootstrap file: %w", err)
	}
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETFD, 0); err != nil {
		return fmt.Errorf("clear close-on-exec: %w", err)
	}
	path := fmt.Sprintf("/dev/fd/%d", file.Fd())
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("mount /dev/fd or use -bootstrap: %w", err)
	}
	return syscall.Exec(binary, append([]string{binary, "--config-path", path}, args...), os.Environ())
}
