//go:build !linux

package forward

import (
	"net"
	"syscall"
	"time"
)

// setUserTimeout does nothing, because TCP_USER_TIMEOUT is a Linux option. The system's retransmission limit applies.
func setUserTimeout(*net.TCPConn, time.Duration) error { return nil }

// peerClosed reports false, because POLLRDHUP is a Linux event. The connection's reader notices the end after the unread data.
func peerClosed(syscall.Conn) bool { return false }
