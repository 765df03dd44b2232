//go:build !linux

package socket

import "syscall"

// deferPort does nothing: only Linux can bind an address without a port.
func deferPort(_, _ string, _ syscall.RawConn) error { return nil }
