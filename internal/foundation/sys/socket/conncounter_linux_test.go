package socket

import (
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"lictor/internal/test/kit/testport"
)

// A countedPort is a listener of a ConnCounter. It retains only the accepted ends of its connections.
type countedPort struct {
	t        *testing.T
	address  net.Addr
	accepted chan net.Conn // nil for a refusal
	atLimit  bool          // the reason of the last refusal
}

func listenCounted(t *testing.T, c *ConnCounter, network, address string) *countedPort {
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	p := &countedPort{t: t, address: l.Addr(), accepted: make(chan net.Conn)}
	counted := c.Listener(l, func(_ string, atLimit bool) {
		p.atLimit = atLimit
		p.accepted <- nil
	})
	go func() {
		for conn, err := counted.Accept(); err == nil; conn, err = counted.Accept() {
			p.accepted <- conn
		}
	}()
	return p
}

// connect opens up to n connections from 127.0.0.host, and returns those before the first refusal.
func (p *countedPort) connect(host byte, n int) (held []net.Conn) {
	var d net.Dialer
	if p.address.Network() == "tcp" {
		d.LocalAddr = &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}
	}
	for range n {
		client, err := d.Dial(p.address.Network(), p.address.String())
		if err != nil {
			p.t.Fatal(err)
		}
		conn := <-p.accepted
		if client.Close(); conn == nil {
			break
		}
		p.t.Cleanup(func() { conn.Close() })
		held = append(held, conn)
	}
	return held
}

func TestLimitCountsEachHostOnAllListeners(t *testing.T) {
	if testport.OneLoopbackAddress() {
		t.Skip("needs more than one loopback address")
	}
	c := NewConnCounter(3)
	first, second := listenCounted(t, c, "tcp", "127.0.0.1:0"), listenCounted(t, c, "tcp", "127.0.0.1:0")
	held := first.connect(2, 2)
	if n := len(second.connect(2, 5)); n != 1 || !second.atLimit {
		t.Errorf("the second listener admitted %d", n)
	}
	if n := len(second.connect(3, 5)); n != 3 {
		t.Errorf("another host got %d", n)
	}
	held[0].Close()
	held[0].Close()
	if n := len(first.connect(2, 5)); n != 1 {
		t.Errorf("closing one connection made room for %d", n)
	}
	if n := len(listenCounted(t, c, "unix", filepath.Join(t.TempDir(), "s")).connect(0, 5)); n != 5 {
		t.Errorf("a Unix socket admitted %d", n)
	}
}

func TestLargestHostIsRefusedWhenDescriptorsRunShort(t *testing.T) {
	if testport.OneLoopbackAddress() {
		t.Skip("needs more than one loopback address")
	}
	var old syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	const limit, reserve = 512, 64
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: limit, Max: old.Max}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &old) }()

	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": filepath.Join(t.TempDir(), "s")} {
		t.Run(network, func(t *testing.T) {
			c := NewConnCounter(0)
			port, other := listenCounted(t, c, network, address), listenCounted(t, c, "tcp", "127.0.0.1:0")
			if n := len(port.connect(2, limit)); n < limit*2/3 || port.atLimit {
				t.Errorf("the host was refused after %d connections", n)
			}
			if n := len(other.connect(3, 20)); n != 20 {
				t.Errorf("another host got %d", n)
			}
			other.connect(4, limit) // a second leak
			if open, _ := os.ReadDir("/proc/self/fd"); len(open) > limit-reserve || len(other.connect(5, 1)) != 1 {
				t.Errorf("no room is left, with %d open descriptors", len(open))
			}
		})
	}
}
