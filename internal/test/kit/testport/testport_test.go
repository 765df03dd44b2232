package testport

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

func TestPortsAreDistinctAndUsable(t *testing.T) {
	for _, port := range ReserveN(t, 200) {
		addr := fmt.Sprintf("127.0.0.1:%d", port)
		tcp, err := net.Listen("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer tcp.Close()
		udp, err := net.ListenPacket("udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer udp.Close()
		if probe(syscall.SOCK_STREAM, port) == nil || probe(syscall.SOCK_DGRAM, port) == nil {
			t.Fatalf("port %d is in use but passed a probe", port)
		}
	}
}

func TestReservationExcludesOtherProcesses(t *testing.T) {
	if port, err := strconv.Atoi(os.Getenv("TESTPORT_RESERVED")); err == nil {
		if _, err := reserve(port); !errors.Is(err, syscall.EADDRINUSE) {
			t.Fatalf("reserving the parent's port: got %v, want EADDRINUSE", err)
		}
		return
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), fmt.Sprintf("TESTPORT_RESERVED=%d", Reserve(t)))
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}
