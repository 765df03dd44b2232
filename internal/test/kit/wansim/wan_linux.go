package wansim

import (
	"errors"
	"io"
	"math/rand/v2"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"lictor/internal/test/kit/proccluster"
)

// A WAN forwards packets between sites with simulated delay and loss. Not every kernel has netem, so this process does the
// forwarding: each host has a TUN device to which the addresses of other sites are routed.
//
//	s1: wan0 ---- \                       / ---- wan0: s2
//	               this process: delay, loss
//	s1: eth0 ---- \                       / ---- eth0: s2
//	               br0: to the test, and between hosts of one site
type WAN struct {
	ports map[netip.Addr]*port

	mu    sync.Mutex      // guards links
	links map[[2]int]Link // keyed by site numbers, the lower first
}

// A Link describes the connection between two sites.
type Link struct {
	Delay time.Duration // one way
	Loss  float64       // fraction of packets dropped
	Cut   bool
}

// A Host is a network namespace with an IPv4 address.
type Host struct {
	Address   string
	Namespace string // a path, such as /run/netns/NAME or /proc/PID/ns/net
}

func (h Host) ip(t testing.TB, args ...string) {
	t.Helper()
	proccluster.Run(t, "nsenter", append([]string{"--net=" + h.Namespace, "ip"}, args...)...)
}

// A port attaches a host to the WAN.
type port struct {
	host   Host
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

// New connects the sites, numbered from 1, with links that have no delay or loss. The WAN runs until the test ends.
func New(t testing.TB, sites ...[]Host) *WAN {
	t.Helper()
	w := &WAN{ports: map[netip.Addr]*port{}, links: map[[2]int]Link{}}
	for i, hosts := range sites {
		for _, h := range hosts {
			w.ports[netip.MustParseAddr(h.Address)] = &port{host: h, site: i + 1, device: newTUN(t, h), queues: map[netip.Addr]chan delayedPacket{}}
		}
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, from := range w.ports {
		for address, to := range w.ports {
			if from.site == to.site {
				continue
			}
			from.host.ip(t, "route", "add", address.String(), "dev", "wan0", "src", from.host.Address)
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
func newTUN(t testing.TB, h Host) *os.File {
	t.Helper()
	namespace, err := os.Open(h.Namespace)
	proccluster.Must(t, err)
	defer namespace.Close()
	var fd int
	err = InNamespace(namespace, func() (err error) {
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
		t.Fatalf("make a TUN device at %s: %v", h.Address, err)
	}
	h.ip(t, "link", "set", "wan0", "up", "mtu", "1500")
	return os.NewFile(uintptr(fd), "wan0")
}

// route queues a host's outgoing packets for delivery until its device is closed.
func (w *WAN) route(from *port) {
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
		if l.Cut || rand.Float64() < l.Loss {
			continue
		}
		select {
		case queue <- delayedPacket{time.Now().Add(l.Delay), append([]byte(nil), packet...)}:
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

func (w *WAN) link(a, b int) Link {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.links[pair(a, b)]
}

// SetLink configures the link between two sites.
func (w *WAN) SetLink(a, b int, l Link) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.links[pair(a, b)] = l
}

// SetCut cuts or restores the link between two sites.
func (w *WAN) SetCut(a, b int, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.links[pair(a, b)]
	l.Cut = cut
	w.links[pair(a, b)] = l
}

// InNamespace calls fn on a thread that has entered the given network namespace.
func InNamespace(namespace *os.File, fn func() error) error {
	runtime.LockOSThread()
	original, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer original.Close()
	if err := unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return err
	}
	err = fn()
	if restoreErr := unix.Setns(int(original.Fd()), unix.CLONE_NEWNET); restoreErr != nil {
		panic(restoreErr) // the thread must not run other goroutines in the wrong namespace
	}
	runtime.UnlockOSThread()
	return err
}
