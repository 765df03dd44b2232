//go:build !linux

package forward

import "syscall"

// peerClosed reports false, because POLLRDHUP is a Linux event. The connection's reader notices the end after the unread data.
func peerClosed(syscall.Conn) bool { return false }
