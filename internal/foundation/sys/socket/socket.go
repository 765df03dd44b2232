// Package socket hides the differences between Unix sockets and Winsock.
package socket

// Errors of bind, for errors.Is. The constants of package syscall never match on Windows.
const (
	ErrAddrInUse        = errAddrInUse
	ErrAddrNotAvailable = errAddrNotAvailable
)
