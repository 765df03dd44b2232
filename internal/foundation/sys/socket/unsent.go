//go:build linux || darwin

package socket

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// LimitUnsent makes writes wait while the kernel holds that many bytes which it has not sent yet. Bytes in flight do not count, so
// unlike a smaller send buffer, it does not limit throughput. It ignores a connection without the option.
func LimitUnsent(conn net.Conn, bytes int) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) })
	}
}
