package gossip

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/gossipmsg"
)

// senderFixture runs packetSenders on a fake network and records the packets that each receiver gets.
type senderFixture struct {
	*packetSenders
	net   *fakenet.Network
	wg    sync.WaitGroup
	mu    sync.Mutex // guards got
	got   map[netip.AddrPort][]string
	local *fakenet.Host
}

func withSenders(t *testing.T, test func(*senderFixture)) {
	synctest.Test(t, func(t *testing.T) {
		p := &senderFixture{net: fakenet.New(1), got: map[netip.AddrPort][]string{}}
		p.local = p.net.Host("10.0.0.100")
		ctx, cancel := context.WithCancel(t.Context())
		p.packetSenders = newPacketSenders(ctx, &p.wg, func(ctx context.Context, w route) (net.Conn, error) {
			return p.local.Dial(ctx, w.to.String())
		}, slog.New(slog.DiscardHandler))
		test(p)
		cancel()
		p.wg.Wait()
		if len(p.byRoute) != 0 || p.nonMembers != 0 {
			t.Errorf("%d senders still running", len(p.byRoute))
		}
	})
}

// accept starts a packet receiver on host i and returns the route to it.
func (p *senderFixture) accept(t *testing.T, i int) route {
	t.Helper()
	at := simAddr(i)
	l, err := p.net.Host(simHost(i)).Listen(at)
	if err != nil {
		t.Fatal(err)
	}
	p.wg.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			p.wg.Go(func() { p.receive(at, conn) })
		}
	})
	context.AfterFunc(p.ctx, func() { l.Close() })
	return route{transport: OverTCP, to: at, member: true}
}

func (p *senderFixture) receive(at netip.AddrPort, conn net.Conn) {
	defer conn.Close()
	stop := context.AfterFunc(p.ctx, func() { conn.Close() })
	defer stop()
	in := bufio.NewReader(conn)
	if first, err := in.ReadByte(); err != nil || first != packetStream {
		return
	}
	for f := (&frameReader{conn: conn, in: in}); ; {
		b, err := f.next()
		if err != nil {
			return
		}
		p.mu.Lock()
		p.got[at] = append(p.got[at], string(b))
		p.mu.Unlock()
	}
}

// count returns the number of running senders.
func (c *packetSenders) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.byRoute)
}

func (p *senderFixture) count(w route) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.got[w.to])
}

func TestSendersDeliverInOrder(t *testing.T) {
	withSenders(t, func(p *senderFixture) {
		w := p.accept(t, 1)
		for i := range 50 {
			if err := p.send(w, fmt.Appendf(nil, "%d %s", i, bytes.Repeat([]byte("x"), i*100))); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if p.count(w) != 50 {
			t.Fatalf("received %d packets", p.count(w))
		}
		for i, got := range p.got[w.to] {
			if want := fmt.Sprintf("%d %s", i, bytes.Repeat([]byte("x"), i*100)); got != want {
				t.Errorf("packet %d is %.10q", i, got)
			}
		}
		for _, b := range [][]byte{nil, make([]byte, maxFrame+1)} {
			if err := p.send(w, b); !errors.Is(err, errFrame) {
				t.Errorf("a packet of %d bytes: %v", len(b), err)
			}
		}
		time.Sleep(2 * memberIdleTimeout)
		if n := p.packetSenders.count(); n != 0 {
			t.Errorf("%d idle senders still running", n)
		}
		if err := p.send(w, []byte("again")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if p.count(w) != 51 {
			t.Error("packet not delivered after the idle timeout")
		}
	})
}

// An unresponsive host does not delay packets to other hosts.
func TestSendersAreIndependent(t *testing.T) {
	withSenders(t, func(p *senderFixture) {
		healthy, unresponsive := p.accept(t, 1), route{transport: OverTCP, to: simAddr(2), member: true}
		for i := range 10_000 {
			p.send(unresponsive, fmt.Append(nil, i))
		}
		start := time.Now()
		p.send(healthy, []byte("x"))
		synctest.Wait()
		time.Sleep(10 * time.Millisecond)
		if p.count(healthy) != 1 || time.Since(start) > 20*time.Millisecond {
			t.Error("packet was delayed by an unresponsive host")
		}
		p.mu.Lock()
		if n := len(p.byRoute[unresponsive].queue); n > maxQueued {
			t.Errorf("%d packets queued", n)
		}
		p.mu.Unlock()
		for i := range 100 {
			p.send(route{transport: OverTCP, to: simAddr(1000 + i)}, []byte("x"))
		}
		if p.nonMembers > maxNonMemberSenders {
			t.Errorf("%d senders to non-members", p.nonMembers)
		}
	})
}

func TestFullSendQueueDropsOldest(t *testing.T) {
	withSenders(t, func(p *senderFixture) {
		w := p.accept(t, 1)
		for i := range 1000 {
			p.send(w, fmt.Append(nil, i))
		}
		time.Sleep(time.Second)
		p.mu.Lock()
		defer p.mu.Unlock()
		got := p.got[w.to]
		if len(got) < maxQueued || len(got) > maxQueued+1 || got[len(got)-1] != "999" {
			t.Errorf("received %d packets, the last is %q", len(got), got[len(got)-1])
		}
	})
}

// A dead connection is detected within seconds and replaced.
func TestSenderRedials(t *testing.T) {
	withSenders(t, func(p *senderFixture) {
		w := p.accept(t, 1)
		p.send(w, []byte("before"))
		time.Sleep(time.Second)
		p.net.Cut("10.0.0.100", simHost(1))
		for range 60 {
			p.send(w, []byte("during"))
			time.Sleep(time.Second)
		}
		p.net.HealAll()
		start := time.Now()
		for before := p.count(w); p.count(w) == before; time.Sleep(100 * time.Millisecond) {
			if p.send(w, []byte("after")); time.Since(start) > dialTimeout+redialMax {
				t.Fatal("no packet delivered after the partition healed")
			}
		}
	})
}

// A host that accepts and immediately closes connections, as after rejecting a certificate, is redialed with backoff.
func TestSenderBacksOff(t *testing.T) {
	withSenders(t, func(p *senderFixture) {
		l, err := p.net.Host(simHost(1)).Listen(simAddr(1))
		if err != nil {
			t.Fatal(err)
		}
		var dialled atomic.Int64
		p.wg.Go(func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				conn.Close()
				dialled.Add(1)
			}
		})
		for range 10 * 60 {
			p.send(route{transport: OverTCP, to: simAddr(1), member: true}, []byte("x"))
			time.Sleep(100 * time.Millisecond)
		}
		l.Close()
		if n := dialled.Load(); n < 5 || n > 30 {
			t.Errorf("dialled %d times in a minute", n)
		}
	})
}

func TestMalformedOrStalledFrameFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, b := range map[string][]byte{
			"an empty packet": {0, 0}, "a packet too long": {0xff, 0xff}, "half a packet": {0, 9, 'x'}, "half a length": {0},
		} {
			client, server := net.Pipe()
			go client.Write(b)
			start := time.Now()
			f := &frameReader{conn: server, in: bufio.NewReader(server)}
			if _, err := f.next(); err == nil || time.Since(start) > streamTimeout {
				t.Errorf("%s: %v after %s", name, err, time.Since(start))
			}
			client.Close()
			server.Close()
		}
	})
}

func TestConnLimiter(t *testing.T) {
	a := &connLimiter{perSource: map[connSource]int{}}
	one := connSource{ip: netip.MustParseAddr("10.0.0.1")}
	for range maxInboundPerIP {
		if !a.acquire(one) {
			t.Fatal("refused")
		}
	}
	if a.acquire(one) {
		t.Error("per-IP limit exceeded")
	}
	other := one
	for a.total < maxInbound {
		if other.ip = other.ip.Next(); !a.acquire(other) {
			t.Fatal("refused")
		}
	}
	if a.acquire(connSource{ip: other.ip.Next()}) {
		t.Error("total limit exceeded")
	}
	a.release(one)
	if !a.acquire(one) {
		t.Error("released slot was not reusable")
	}
}

// FuzzFrames checks that packets read from arbitrary input are within the size limit and re-encode to that input.
func FuzzFrames(f *testing.F) {
	f.Add(appendFrame(appendFrame(nil, []byte("one")), []byte{gossipmsg.Ping, 0x80}))
	f.Add([]byte{0, 0})
	f.Add([]byte{0xff, 0xff, 1})
	f.Add(appendFrame(nil, make([]byte, maxFrame)))
	f.Fuzz(func(t *testing.T, b []byte) {
		conn := &ackConn{Conn: gossipmsg.NewConn(b)}
		in := &frameReader{conn: conn, in: bufio.NewReader(conn)}
		var encoded []byte
		packets := 0
		for {
			p, err := in.next()
			if err != nil {
				break
			}
			if len(p) == 0 || len(p) > maxFrame {
				t.Fatalf("a packet of %d bytes", len(p))
			}
			encoded = appendFrame(encoded, p)
			packets++
		}
		if !bytes.HasPrefix(b, encoded) {
			t.Error("packets are not what was sent")
		}
		if conn.acked > packets || packets-conn.acked > maxUnacked {
			t.Errorf("%d of %d packets are acknowledged", conn.acked, packets)
		}
	})
}

// ackConn counts the acknowledgements written to a connection.
type ackConn struct {
	net.Conn
	acked int
}

func (c *ackConn) Write(b []byte) (int, error) {
	c.acked += len(b)
	return c.Conn.Write(b)
}

// FuzzAcks reads arbitrary input as acknowledgements.
func FuzzAcks(f *testing.F) {
	f.Add([]byte("AAAA"), 4)
	f.Add([]byte("AAAB"), 9)
	f.Fuzz(func(t *testing.T, b []byte, unacked int) {
		a := &ackTracker{conn: gossipmsg.NewConn(b), unacked: max(unacked, 0)}
		err := a.read()
		wrong := len(bytes.Trim(b, string(rune(packetAck)))) > 0 || len(b) > max(unacked, 0)
		if !wrong && !errors.Is(err, io.EOF) || a.unacked < 0 && !errors.Is(err, errFrame) {
			t.Errorf("%q, of %d: %v", b, unacked, err)
		}
	})
}
