package fakenet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/net/nettest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	ipA = "10.0.0.1"
	ipB = "10.0.0.2"
)

// fixture has two hosts and a connection from A to B. B listens on TCP port 80 and UDP port 53.
type fixture struct {
	t         *testing.T
	net       *Network
	a, b      *Host
	listener  net.Listener
	near, far net.Conn
	pa, pb    net.PacketConn
}

func withFixture(t *testing.T, test func(*fixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		n := New(7)
		p := &fixture{t: t, net: n, a: n.Host(ipA), b: n.Host(ipB)}
		var err error
		if p.listener, err = p.b.Listen(netip.MustParseAddrPort("0.0.0.0:80")); err != nil {
			t.Fatal(err)
		}
		if p.near, err = p.a.Dial(context.Background(), ipB+":80"); err != nil {
			t.Fatal(err)
		}
		if p.far, err = p.listener.Accept(); err != nil {
			t.Fatal(err)
		}
		if p.pa, err = p.a.ListenPacket(netip.MustParseAddrPort(ipA + ":0")); err != nil {
			t.Fatal(err)
		}
		if p.pb, err = p.b.ListenPacket(netip.MustParseAddrPort("0.0.0.0:53")); err != nil {
			t.Fatal(err)
		}
		test(p)
		for _, c := range []io.Closer{p.near, p.far, p.listener, p.pa, p.pb} {
			c.Close()
		}
		if len(n.Host(ipA).conns)+len(n.Host(ipB).conns)+len(n.links) != 0 {
			t.Errorf("%d links leaked", len(n.links))
		}
	})
}

// write sends text over the connection.
func (p *fixture) write(c net.Conn, text string) {
	p.t.Helper()
	if _, err := c.Write([]byte(text)); err != nil {
		p.t.Fatal(err)
	}
}

// read expects to read want and returns the time taken.
func (p *fixture) read(c net.Conn, want string) time.Duration {
	p.t.Helper()
	start, b := time.Now(), make([]byte, len(want))
	if _, err := io.ReadFull(c, b); err != nil || string(b) != want {
		p.t.Fatalf("read %q, %v; want %q", b, err, want)
	}
	return time.Since(start)
}

// expectNoData expects that nothing arrives for a minute.
func (p *fixture) expectNoData(c net.Conn) {
	p.t.Helper()
	c.SetReadDeadline(time.Now().Add(time.Minute))
	if n, err := c.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatalf("read %d bytes, %v", n, err)
	}
	c.SetReadDeadline(time.Time{})
}

// expectBroken expects a read to fail with want, and a later write to fail too.
func (p *fixture) expectBroken(c net.Conn, want error) {
	p.t.Helper()
	if n, err := c.Read(make([]byte, 1)); !errors.Is(err, want) {
		p.t.Fatalf("read %d bytes, %v; want %v", n, err, want)
	}
	if _, err := c.Write([]byte("x")); err == nil {
		p.t.Fatal("write to a broken connection succeeded")
	}
}

func TestConnConformsToNetConn(t *testing.T) {
	nettest.TestConn(t, func() (a, b net.Conn, stop func(), err error) {
		n := New(1)
		n.Latency(50 * time.Microsecond)
		l, err := n.Host(ipB).Listen(netip.MustParseAddrPort(ipB + ":80"))
		if err != nil {
			return nil, nil, nil, err
		}
		if a, err = n.Host(ipA).Dial(context.Background(), ipB+":80"); err != nil {
			return nil, nil, nil, err
		}
		if b, err = l.Accept(); err != nil {
			return nil, nil, nil, err
		}
		return a, b, func() { a.Close(); b.Close(); l.Close() }, nil
	})
}

func TestStream(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.write(p.near, "hello ")
		p.write(p.near, "world")
		if d := p.read(p.far, "hello world"); d < DefaultLatency || d > 2*DefaultLatency {
			t.Errorf("delivery took %v", d)
		}
		if got, want := p.far.RemoteAddr().String(), p.near.LocalAddr().String(); got != want {
			t.Errorf("remote address is %s, want %s", got, want)
		}
		p.write(p.far, "bye")
		p.far.Close()
		p.read(p.near, "bye")
		if _, err := p.near.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("read after close: %v", err)
		}
		p.write(p.near, "who is there")
		time.Sleep(time.Second)
		if _, err := p.near.Write([]byte("x")); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("write to a closed peer: %v", err)
		}
	})
}

func TestFullWindowBlocksWrite(t *testing.T) {
	withFixture(t, func(p *fixture) {
		big := bytes.Repeat([]byte("x"), 3*window)
		p.near.SetWriteDeadline(time.Now().Add(time.Second))
		n, err := p.near.Write(big)
		if n != window || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%d bytes written, %v", n, err)
		}
		p.near.SetWriteDeadline(time.Time{})
		go func() {
			p.near.Write(big)
			p.near.Close()
		}()
		if got, err := io.ReadAll(p.far); len(got) != 4*window || err != nil {
			t.Errorf("%d bytes read, %v", len(got), err)
		}
	})
}

func TestDial(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.net.Host("10.0.0.9")
		p.net.PowerOff("10.0.0.9")
		for addr, want := range map[string]error{
			ipB + ":81": syscall.ECONNREFUSED, "127.0.0.1:80": syscall.ECONNREFUSED,
			"10.0.0.9:80": context.DeadlineExceeded, "10.0.0.77:80": context.DeadlineExceeded,
		} {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			if _, err := p.a.Dial(ctx, addr); !errors.Is(err, want) {
				t.Errorf("%s: %v", addr, err)
			}
			cancel()
		}
		start := time.Now()
		if _, err := p.a.Dial(context.Background(), "10.0.0.77:80"); !errors.Is(err, syscall.ETIMEDOUT) || time.Since(start) < 2*time.Minute {
			t.Errorf("dial to a missing host: %v after %v", err, time.Since(start))
		}
		c, err := p.b.Dial(context.Background(), "127.0.0.1:80")
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		if _, err := p.b.Listen(netip.MustParseAddrPort(ipB + ":80")); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a second listener: %v", err)
		}
		if _, err := p.b.Listen(netip.MustParseAddrPort(ipA + ":80")); !errors.Is(err, syscall.EADDRNOTAVAIL) {
			t.Errorf("listen on another host's address: %v", err)
		}
		p.net.Isolate(ipB)
		time.AfterFunc(2*time.Second, func() { p.net.Rejoin(ipB) })
		start = time.Now()
		if c, err = p.a.Dial(context.Background(), ipB+":80"); err != nil || time.Since(start) < 2*time.Second || time.Since(start) > 4*time.Second {
			t.Fatalf("dial to a host isolated for 2 s: %v after %v", err, time.Since(start))
		}
		c.Close()
	})
}

func TestCutLinkHangsAndResumes(t *testing.T) {
	withFixture(t, func(p *fixture) {
		for name, fault := range map[string]struct{ cut, heal func() }{
			"cut":       {func() { p.net.Cut(ipB, ipA) }, func() { p.net.Heal(ipA, ipB) }},
			"partition": {func() { p.net.Partition([]string{ipA}, []string{ipB}) }, func() { p.net.Partition() }},
			"isolation": {func() { p.net.Isolate(ipA) }, p.net.HealAll},
		} {
			fault.cut()
			p.write(p.near, name)
			p.expectNoData(p.far)
			fault.heal()
			if d := p.read(p.far, name); d > 2*time.Minute {
				t.Errorf("%s: resumed after %v", name, d)
			}
		}
	})
}

func TestCutLinkTimesOut(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.net.Cut(ipA, ipB)
		p.write(p.near, "x")
		start := time.Now()
		p.expectBroken(p.near, syscall.ETIMEDOUT)
		if d := time.Since(start); d < stallTimeout || d > stallTimeout+time.Second {
			t.Errorf("timed out after %v", d)
		}
		p.expectNoData(p.far)
		p.net.HealAll()
		p.near.Close()
		p.write(p.far, "x")
		p.expectBroken(p.far, syscall.ECONNRESET)
	})
}

func TestKill(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.write(p.far, "last words")
		time.Sleep(time.Second)
		p.net.Kill(ipB)
		p.expectBroken(p.far, net.ErrClosed)
		p.read(p.near, "last words")
		p.expectBroken(p.near, syscall.ECONNRESET)
		if _, err := p.listener.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("accept: %v", err)
		}
		if _, _, err := p.pb.ReadFrom(nil); !errors.Is(err, net.ErrClosed) {
			t.Errorf("read packet: %v", err)
		}
		for _, err := range []error{dial(t, p.b, ipA+":80"), listen(p.b)} {
			if !errors.Is(err, net.ErrClosed) {
				t.Errorf("dial or listen on a killed host: %v", err)
			}
		}
		if err := dial(t, p.a, ipB+":80"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial: %v", err)
		}
		if err := listen(p.net.Host(ipB)); err != nil {
			t.Fatal(err)
		}
		if err := dial(t, p.a, ipB+":80"); err != nil {
			t.Errorf("dial to the restarted host: %v", err)
		}
		p.net.Kill(ipB)
		p.net.Kill(ipA)
	})
}

func listen(h *Host) error {
	_, err := h.Listen(netip.MustParseAddrPort("0.0.0.0:80"))
	return err
}

func dial(t *testing.T, h *Host, addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err := h.Dial(ctx, addr)
	return err
}

func TestPowerOff(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.net.PowerOff(ipB)
		p.expectBroken(p.far, net.ErrClosed)
		p.expectNoData(p.near)
		p.write(p.near, "are you there")
		p.expectNoData(p.near)
		if err := dial(t, p.a, ipB+":80"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("dial: %v", err)
		}
		p.net.Host(ipB)
		p.expectBroken(p.near, syscall.ECONNRESET)
	})
}

func TestPause(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.net.Pause(ipB)
		p.write(p.near, "question")
		p.expectNoData(p.far)
		p.write(p.far, "answer")
		p.expectNoData(p.near)
		second, err := p.a.Dial(context.Background(), ipB+":80")
		if err != nil {
			t.Fatal(err)
		}
		accepted := make(chan net.Conn, 1)
		go func() {
			c, _ := p.listener.Accept()
			accepted <- c
		}()
		synctest.Wait()
		if len(accepted) != 0 {
			t.Error("a paused host accepted a connection")
		}
		p.net.Resume(ipB)
		if d := p.read(p.far, "question") + p.read(p.near, "answer"); d > time.Second {
			t.Errorf("resumed after %v", d)
		}
		(<-accepted).Close()
		second.Close()
	})
}

// countDelivered sends 1000 packets and returns how many arrive.
func (p *fixture) countDelivered(from, to net.PacketConn) int {
	p.t.Helper()
	const sent = 1000
	dest := to.LocalAddr()
	for range sent {
		if _, err := from.WriteTo([]byte("x"), dest); err != nil {
			p.t.Fatal(err)
		}
	}
	to.SetReadDeadline(time.Now().Add(time.Second))
	for got := 0; ; got++ {
		n, addr, err := to.ReadFrom(make([]byte, 10))
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return got
		}
		if err != nil || n != 1 || addr.String() != from.LocalAddr().String() {
			p.t.Fatalf("%d bytes from %v: %v", n, addr, err)
		}
	}
}

func TestPackets(t *testing.T) {
	withFixture(t, func(p *fixture) {
		if n := p.countDelivered(p.pa, p.pb); n != 1000 {
			t.Errorf("%d arrive", n)
		}
		p.net.Loss(ipA, 0.3)
		for _, direction := range [][2]net.PacketConn{{p.pa, p.pb}, {p.pb, p.pa}} {
			if n := p.countDelivered(direction[0], direction[1]); n < 640 || n > 760 {
				t.Errorf("%d arrive with a loss of 30%%", n)
			}
		}
		p.net.Loss(ipA, 0)
		p.net.Cut(ipA, ipB)
		if n := p.countDelivered(p.pa, p.pb); n != 0 {
			t.Errorf("%d arrive over a cut link", n)
		}
		p.net.HealAll()
		p.net.BlockUDP(ipA, "10.0.0.3")
		if n := p.countDelivered(p.pa, p.pb); n != 1000 {
			t.Errorf("%d arrive with UDP blocked to another host", n)
		}
		p.net.Pause(ipA)
		if n := p.countDelivered(p.pa, p.pb); n != 0 {
			t.Errorf("%d arrive from a paused host", n)
		}
		time.AfterFunc(time.Minute, func() { p.net.Resume(ipA) })
		p.pa.SetReadDeadline(time.Time{})
		p.pb.WriteTo([]byte("waits"), p.pa.LocalAddr())
		start := time.Now()
		if n, _, err := p.pa.ReadFrom(make([]byte, 10)); n != 5 || err != nil || time.Since(start) < 59*time.Second {
			t.Errorf("paused: %d bytes, %v, after %v", n, err, time.Since(start))
		}
		p.net.BlockUDP(ipB, ipA)
		p.net.HealAll()
		for _, direction := range [][2]net.PacketConn{{p.pa, p.pb}, {p.pb, p.pa}} {
			if n := p.countDelivered(direction[0], direction[1]); n != 0 {
				t.Errorf("%d arrive with UDP blocked", n)
			}
		}
		p.write(p.near, "connections pass")
		p.read(p.far, "connections pass")
		p.pa.WriteTo([]byte("x"), &net.UDPAddr{IP: net.IPv4(10, 0, 0, 77), Port: 1})
		p.pa.WriteTo([]byte("x"), &net.UDPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 1})
	})
}

func TestLossSlowsStreams(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.net.Loss(ipB, 0.3)
		start := time.Now()
		var want bytes.Buffer
		for i := range 100 {
			text := string(rune('a' + i%26))
			want.WriteString(text)
			p.write(p.near, text)
			time.Sleep(time.Second)
		}
		p.read(p.far, want.String())
		if d := time.Since(start); d < 100*time.Second || d > 200*time.Second {
			t.Errorf("delivery took %v", d)
		}
	})
}

func TestLatencyAndDelay(t *testing.T) {
	withFixture(t, func(p *fixture) {
		p.net.Latency(10 * time.Millisecond)
		p.net.Delay(ipB, 40*time.Millisecond)
		p.write(p.near, "x")
		if d := p.read(p.far, "x"); d < 50*time.Millisecond || d > 55*time.Millisecond {
			t.Errorf("delivery took %v", d)
		}
	})
}

func TestIPv6AndNewAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		h := n.Host("fd00::1")
		l, err := h.Listen(netip.MustParseAddrPort("[::]:80"))
		if err != nil || l.Addr().String() != "[fd00::1]:80" {
			t.Fatal(l, err)
		}
		if err := dial(t, n.Host("fd00::2"), "[fd00::1]:80"); err != nil {
			t.Error(err)
		}
		if n.Host("fd00::1") != h {
			t.Error("a running host was replaced")
		}
		n.Kill("fd00::1")
		n.Kill("fd00::2")
		if n.Host("fd00::1") == h || h.Addr() != netip.MustParseAddr("fd00::1") {
			t.Error("a killed host was not replaced at the same address")
		}
		defer func() {
			if recover() == nil {
				t.Error("Host accepted a host name")
			}
		}()
		n.Host("localhost")
	})
}
