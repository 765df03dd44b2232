package socket

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// deferPort lets connect choose the source port instead of bind, so that connections to different targets can share one.
func deferPort(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) // optional; needs Linux 4.2
	})
}
