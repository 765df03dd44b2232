//go:build e2e

package chaos

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// A wan forwards packets between sites with simulated delay and loss. Not every kernel has netem, so this process does the
// forwarding: each host has a TUN device to which the addresses of other sites are routed.
//
//	s1: wan0 ---- \                       / ---- wan0: s2
//	               this process: delay, loss
//	s1: eth0 ---- \                       / ---- eth0: s2
//	               br0: to the test, and between hosts of one site
type wan struct {
	ports map[netip.Addr]*port

	mu    sync.Mutex      // guards links
	links map[[2]int]link // keyed by site numbers, the lower first
}

// A link describes the connection between two sites.
type link struct {
	delay time.Duration // one way
	loss  float64       // fraction of packets dropped
	cut   bool
}

// A port attaches a host to the WAN.
type port struct {
	host   *host
	site   int
	device *os.File
	queues map[netip.Addr]chan delayedPacket // outgoing packets by destination
}

// A delayedPacket is a packet in flight.
type delayedPacket struct {
	due    time.Time
	packet []byte
}

// maxInFlight limits the packets in flight from one host to another.
const maxInFlight = 4096

// newWAN connects the sites, numbered from 1, with links that have no delay or loss.
func newWAN(t *testing.T, sites ...[]*host) *wan {
	t.Helper()
	w := &wan{ports: map[netip.Addr]*port{}, links: map[[2]int]link{}}
	for i, hosts := range sites {
		for _, h := range hosts {
			w.ports[netip.MustParseAddr(h.address)] = &port{host: h, site: i + 1, device: newTUN(t, h), queues: map[netip.Addr]chan delayedPacket{}}
		}
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, from := range w.ports {
		for address, to := range w.ports {
			if from.site == to.site {
				continue
			}
			mustRunIn(t, from.host.namespace, "ip", "route", "add", address.String(), "dev", "wan0", "src", from.host.address)
			queue := make(chan delayedPacket, maxInFlight)
			from.queues[address] = queue
			running.Go(func() { deliver(to.device, queue) })
		}
	}
	for _, p := range w.ports {
		running.Go(func() { w.route(p) })
		t.Cleanup(func() { _ = p.device.Close() })
	}
	return w
}

// newTUN creates the device wan0 on a host.
func newTUN(t *testing.T, h *host) *os.File {
	t.Helper()
	var fd int
	err := inNamespace(openNamespace(t, h.namespace), func() (err error) {
		if fd, err = unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0); err != nil {
			return err
		}
		request, err := unix.NewIfreq("wan0")
		if err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		return unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	})
	if err != nil {
		t.Fatalf("make a TUN device at %s: %v", h.name, err)
	}
	mustRunIn(t, h.namespace, "ip", "link", "set", "wan0", "up", "mtu", "1500")
	return os.NewFile(uintptr(fd), "wan0")
}

// route queues a host's outgoing packets for delivery until its device is closed.
func (w *wan) route(from *port) {
	defer func() {
		for _, queue := range from.queues {
			close(queue)
		}
	}()
	buf := make([]byte, 1<<16)
	for {
		n, err := from.device.Read(buf)
		if err != nil {
			return
		}
		packet := buf[:n]
		if n < 20 || packet[0]>>4 != 4 {
			continue // not IPv4
		}
		address := netip.AddrFrom4([4]byte(packet[16:20]))
		queue := from.queues[address]
		if queue == nil {
			continue
		}
		l := w.link(from.site, w.ports[address].site)
		if l.cut || rand.Float64() < l.loss {
			continue
		}
		select {
		case queue <- delayedPacket{time.Now().Add(l.delay), append([]byte(nil), packet...)}:
		default: // the queue is full, so drop the packet
		}
	}
}

// deliver writes each packet when it is due, until queue is closed. It uses nanosleep, which is more precise than the runtime's
// timers.
func deliver(to io.Writer, queue <-chan delayedPacket) {
	for p := range queue {
		for left := time.Until(p.due); left > 0; left = time.Until(p.due) {
			pause := unix.NsecToTimespec(int64(left))
			if err := unix.Nanosleep(&pause, nil); err != nil && !errors.Is(err, unix.EINTR) {
				panic(err)
			}
		}
		_, _ = to.Write(p.packet) // the packet is dropped if the device is closed
	}
}

func pair(a, b int) [2]int { return [2]int{min(a, b), max(a, b)} }

func (w *wan) link(a, b int) link {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.links[pair(a, b)]
}

// setLink configures the link between two sites.
func (w *wan) setLink(a, b int, l link) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.links[pair(a, b)] = l
}

// setCut cuts or restores the link between two sites.
func (w *wan) setCut(a, b int, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.links[pair(a, b)]
	l.cut = cut
	w.links[pair(a, b)] = l
}

// roundTrips times count one-byte TCP round trips between two hosts.
func (w *wan) roundTrips(t *testing.T, from, to *host, count int) (all []time.Duration) {
	t.Helper()
	var l net.Listener
	err := inNamespace(openNamespace(t, to.namespace), func() (err error) {
		l, err = net.Listen("tcp", to.address+":0")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer l.Close()
	running.Go(func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		_, _ = io.Copy(c, struct{ io.Reader }{c})
	})
	var conn net.Conn
	if err := inNamespace(openNamespace(t, from.namespace), func() (err error) {
		conn, err = net.DialTimeout("tcp", l.Addr().String(), 10*time.Second)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for range count {
		start := time.Now()
		if _, err := conn.Write([]byte{1}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		all = append(all, time.Since(start))
	}
	return all
}

// TestNetworkWAN checks that the simulated WAN applies delay, loss and link cuts.
func TestNetworkWAN(t *testing.T) {
	n := newNetwork(t)
	a, b, c := n.addHost(t, "a"), n.addHost(t, "b"), n.addHost(t, "c")
	w := newWAN(t, []*host{a}, []*host{b}, []*host{c})
	const delay = 20 * time.Millisecond
	w.setLink(1, 2, link{delay: delay})
	if times := w.roundTrips(t, a, b, 20); slices.Min(times) < 2*delay {
		t.Errorf("round trips over a delay of %s each way: %v", delay, times)
	}
	if times := w.roundTrips(t, a, c, 20); slices.Min(times) >= delay {
		t.Errorf("round trips without a delay: %v", times)
	}
	w.setLink(1, 2, link{loss: 0.1})
	times := w.roundTrips(t, a, b, 40)
	if slices.Max(times) < 100*time.Millisecond {
		t.Errorf("no retransmission at 10%% packet loss: %v", times)
	}
	w.setCut(1, 2, true)
	if reaches(a, b) || !reaches(a, c) || !reaches(b, c) {
		t.Error("want only the link between a and b cut")
	}
	w.setLink(1, 2, link{})
	if !reaches(a, b) {
		t.Error("a cannot reach b after the link was restored")
	}
}
