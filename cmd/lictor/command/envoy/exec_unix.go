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
	path, err := inheritedFile(config)
	if err != nil {
		return fmt.Errorf("pass the bootstrap configuration: %w", err)
	}
	return syscall.Exec(binary, append([]string{binary, "--config-path", path}, args...), os.Environ())
}

// inheritedFile returns the path at which Envoy can read content. The file stays open until the process exits.
func inheritedFile(content []byte) (string, error) {
	file, err := anonymousFile()
	if err != nil {
		return "", err
	}
	defer file.Close()
	if _, err := file.WriteAt(content, 0); err != nil { // keeps the offset, which /dev/fd shares on macOS
		return "", err
	}
	fd, err := unix.Dup(int(file.Fd())) // a duplicate is not closed on exec
	if err != nil {
		return "", fmt.Errorf("duplicate the file descriptor: %w", err)
	}
	path := fmt.Sprintf("/dev/fd/%d", fd)
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("mount /dev/fd or use -bootstrap: %w", err)
	}
	return path, nil
}
