package socket

import (
	"errors"

	"golang.org/x/sys/unix"
)

// PeerClosed returns the indexes of the sockets whose peer has closed or half-closed, even if data is still unread. It does not block,
// and skips negative descriptors. Unless unread is 0, it includes sockets with that many unread bytes, which may hold back the close.
func PeerClosed(descriptors []int, unread int) (closed []int) {
	if len(descriptors) == 0 {
		return nil
	}
	polled := make([]unix.PollFd, len(descriptors))
	for i, fd := range descriptors {
		polled[i] = unix.PollFd{Fd: int32(fd), Events: unix.POLLRDHUP | unix.POLLIN}
	}
	for {
		if _, err := unix.Poll(polled, 0); !errors.Is(err, unix.EINTR) {
			break
		}
	}
	for i, p := range polled {
		if p.Revents&^unix.POLLIN != 0 || (p.Revents != 0 && unread > 0 && hasUnread(int(p.Fd), unread)) {
			closed = append(closed, i)
		}
	}
	return closed
}

func hasUnread(fd, bytes int) bool {
	n, err := unix.IoctlGetUint32(fd, unix.SIOCINQ)
	return err == nil && int(n) >= bytes
}
