package socket

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// SetUserTimeout limits how long sent data may stay unacknowledged. Zero removes the limit. It acts on a TCP connection, also
// one that a ConnCounter has admitted, and ignores any other.
func SetUserTimeout(conn net.Conn, timeout time.Duration) {
	if counted, ok := conn.(*countedConn); ok {
		conn = counted.Conn
	}
	socket, ok := conn.(*net.TCPConn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(timeout.Milliseconds()))
		})
	}
}
