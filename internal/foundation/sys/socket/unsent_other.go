//go:build !linux && !darwin

package socket

import "net"

// LimitUnsent does nothing: only Linux and macOS have TCP_NOTSENT_LOWAT.
func LimitUnsent(net.Conn, int) {}
