//go:build !linux

package socket

import (
	"net"
	"time"
)

// SetUserTimeout does nothing, because TCP_USER_TIMEOUT is a Linux option. The system's retransmission limit applies.
func SetUserTimeout(net.Conn, time.Duration) {}
