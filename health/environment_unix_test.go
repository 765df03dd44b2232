//go:build unix

package health

import (
	"net"
	"syscall"
	"testing"
)

// A TLS handshake outlives the timeout of its HTTP check. If the target then reboots, only TCP keepalive closes the connection.
func TestConnectionsUseTCPKeepalive(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := environment{}.dial()(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	err = raw.Control(func(fd uintptr) {
		if on, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE); err != nil || on == 0 {
			t.Errorf("SO_KEEPALIVE is %d, error %v", on, err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
