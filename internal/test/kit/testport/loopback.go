package testport

import (
	"errors"
	"net"
	"syscall"
)

// OneLoopbackAddress reports whether 127.0.0.1 is this host's only address in 127.0.0.0/8, as on macOS and FreeBSD.
func OneLoopbackAddress() bool {
	listener, err := net.Listen("tcp", "127.0.0.2:0")
	if err == nil {
		listener.Close()
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL)
}
