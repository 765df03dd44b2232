//go:build unix

package forward

import (
	"errors"
	"syscall"
)

// socketIsSilent reports whether the peer has neither sent data nor closed the connection.
func (c *http1Conn) socketIsSilent() bool {
	raw, err := c.socket.(syscall.Conn).SyscallConn()
	if err != nil {
		return false
	}
	var readErr error
	err = raw.Control(func(fd uintptr) {
		var buffer [1]byte
		_, readErr = syscall.Read(int(fd), buffer[:]) // Go's sockets do not block
	})
	return err == nil && errors.Is(readErr, syscall.EAGAIN)
}
