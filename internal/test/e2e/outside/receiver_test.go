//go:build e2e && linux

package outside

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A source is a socket or pipe that a receiver reads.
type source interface {
	io.Closer
	SetReadDeadline(time.Time) error
}

// receiver opens a source and calls read, which must return at the first error. It supports the faults gone and neverReads, and
// never breaks with the empty fault.
func receiver[S source](h *host, f fault, open func() S, read func(S)) {
	var s S
	var done chan struct{}
	start := func() {
		done = make(chan struct{})
		go func() {
			defer close(done)
			read(s)
		}()
	}
	s = open()
	start()
	if f == "" {
		return
	}
	h.onFault(func() {
		h.must(s.SetReadDeadline(time.Now()))
		<-done
		if f == gone {
			s.Close()
		}
	}, func() {
		if f == gone {
			s = open()
		}
		h.must(s.SetReadDeadline(time.Time{}))
		start()
	})
}

// datagrams counts the bytes that reach a UDP or Unix socket. If respond is not nil, it returns the response to a datagram.
func (h *host) datagrams(f fault, network, addr string, respond func([]byte) []byte) *counter {
	received := new(counter)
	receiver(h, f, func() net.PacketConn {
		if network == "unixgram" {
			_ = os.Remove(addr) // a closed socket leaves its file behind
		}
		c, err := net.ListenPacket(network, addr)
		h.must(err)
		return c
	}, func(c net.PacketConn) {
		buffer := make([]byte, 64<<10)
		for {
			n, from, err := c.ReadFrom(buffer)
			if err != nil {
				return
			}
			received.Add(int64(n))
			if respond != nil {
				_, _ = c.WriteTo(respond(buffer[:n]), from)
			}
		}
	})
	return received
}

// pipe creates a named pipe, copies what arrives there to out, and returns its path. With neverReads, the pipe holds one page, so that
// it is soon full. One that was gone cannot be shrunk, because the waiting agent may write more than that as soon as it is open again.
func (h *host) pipe(f fault, out io.Writer) string {
	path := filepath.Join(h.dir, h.name())
	h.must(syscall.Mkfifo(path, 0o600))
	receiver(h, f, func() *os.File {
		fd, err := unix.Open(path, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0) // a reader that can also write never sees the end
		h.must(err)
		if f == neverReads {
			_, err = unix.FcntlInt(uintptr(fd), unix.F_SETPIPE_SZ, os.Getpagesize())
			h.must(err)
		}
		return os.NewFile(uintptr(fd), path)
	}, func(p *os.File) { _, _ = io.Copy(out, p) })
	return path
}
