package forward

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// peerClosed reports whether the peer has closed or reset a connection, even if data is still unread.
func peerClosed(socket syscall.Conn) (closed bool) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) {
		ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		closed = ready > 0
	})
	return closed || err != nil
}
