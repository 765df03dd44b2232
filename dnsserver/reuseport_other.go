//go:build !unix

package dnsserver

import "syscall"

// canReusePort is false because this platform lacks SO_REUSEPORT.
const canReusePort = false

// reusePort does nothing on this platform.
func reusePort(string, string, syscall.RawConn) error { return nil }
