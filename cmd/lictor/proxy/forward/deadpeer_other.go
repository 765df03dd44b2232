//go:build !linux

package forward

import (
	"net"
	"time"
)

// setUserTimeout does nothing, because TCP_USER_TIMEOUT is a Linux option. The system's retransmission limit applies.
func setUserTimeout(*net.TCPConn, time.Duration) error { return nil }
