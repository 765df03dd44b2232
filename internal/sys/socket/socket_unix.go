//go:build unix

package socket

import (
	"net"
	"syscall"
)

const (
	errAddrInUse        = syscall.EADDRINUSE
	errAddrNotAvailable = syscall.EADDRNOTAVAIL
)

// ReportUnreachable makes reads fail after an ICMP "port unreachable". Unix does so by default.
func ReportUnreachable(*net.UDPConn) error { return nil }
