//go:build unix

package dnsserver

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// canReusePort is true because several sockets can bind one UDP port, and the kernel distributes clients among them.
const canReusePort = true

// reusePort sets SO_REUSEPORT on a socket.
func reusePort(_, _ string, conn syscall.RawConn) error {
	var sockErr error
	err := conn.Control(func(fd uintptr) {
		sockErr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
	})
	if err != nil {
		return err
	}
	return sockErr
}
