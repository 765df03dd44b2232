package proxystate

import (
	"errors"
	"net"
	"syscall"
)

// HostLacksIPv6 reports whether the kernel cannot create IPv6 sockets, as with ipv6.disable=1. A host that only lacks IPv6
// addresses does not count.
func HostLacksIPv6() bool {
	conn, err := net.ListenPacket("udp6", "[::1]:0")
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.EAFNOSUPPORT) || errors.Is(err, syscall.EPROTONOSUPPORT)
}
