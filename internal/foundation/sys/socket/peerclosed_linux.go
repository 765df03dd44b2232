package socket

import (
	"errors"

	"golang.org/x/sys/unix"
)

// PeerClosed returns the indexes of the sockets whose peer has closed or half-closed, even if data is still unread. It does not block,
// and skips negative descriptors.
func PeerClosed(descriptors []int) (closed []int) {
	if len(descriptors) == 0 {
		return nil
	}
	polled := make([]unix.PollFd, len(descriptors))
	for i, fd := range descriptors {
		polled[i] = unix.PollFd{Fd: int32(fd), Events: unix.POLLRDHUP}
	}
	for {
		if _, err := unix.Poll(polled, 0); !errors.Is(err, unix.EINTR) {
			break
		}
	}
	for i, p := range polled {
		if p.Revents != 0 {
			closed = append(closed, i)
		}
	}
	return closed
}
