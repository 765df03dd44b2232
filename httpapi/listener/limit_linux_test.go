package listener

import (
	"log/slog"
	"net"
	"os"
	"syscall"
	"testing"

	"lictor/internal/foundation/linger"
)

// A descriptorConn has the address of a net.Pipe, and the file descriptor of a file.
type descriptorConn struct {
	net.Conn
	file *os.File
}

func (c descriptorConn) SyscallConn() (syscall.RawConn, error) { return c.file.SyscallConn() }

func TestConnectionsBeyondTheLimitLeaveDescriptorsToOthers(t *testing.T) {
	const descriptors, reserve, limit = 256, 32, 50
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var old syscall.Rlimit
	must(syscall.Getrlimit(syscall.RLIMIT_NOFILE, &old))
	must(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: descriptors, Max: old.Max}))
	defer func() { must(syscall.Setrlimit(syscall.RLIMIT_NOFILE, &old)) }()
	leaving := func(free int) net.Conn {
		for {
			file, err := os.Open(os.DevNull)
			must(err)
			t.Cleanup(func() { file.Close() })
			if int(file.Fd()) >= descriptors-reserve-free {
				pipe, _ := net.Pipe()
				return descriptorConn{pipe, file}
			}
		}
	}
	plenty, scarce := leaving(2*limit), leaving(limit-1)

	c := NewConnLimiter(limit, slog.New(slog.DiscardHandler), nil)
	for range limit - 1 {
		open(t, c).begin(linger.Read).Finish()
	}
	if c.acquire(scarce) == nil {
		t.Fatal("below the limit, with few descriptors: the connection was refused")
	}
	c.release(scarce)
	open(t, c).begin(linger.Read).Finish()
	if c.acquire(scarce) != nil {
		t.Error("at the limit, with few descriptors: the connection was admitted")
	}
	if tracked := c.acquire(plenty); tracked == nil || !tracked.oneRequest {
		t.Error("at the limit, with enough descriptors: the connection was not admitted for one request")
	}
}
