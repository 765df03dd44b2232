//go:build e2e

package gossip

import (
	"context"
	"fmt"
	"math"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// A meter counts network traffic.
type meter struct {
	packets, packetBytes atomic.Int64
	streams, streamBytes atomic.Int64
}

// metered is a Network that counts sent packets and both directions of dialed streams.
type metered struct {
	Network
	*meter
}

func (m metered) ListenPacket(addr netip.AddrPort) (net.PacketConn, error) {
	conn, err := m.Network.ListenPacket(addr)
	return meteredPackets{conn, m.meter}, err
}

func (m metered) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := m.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	m.streams.Add(1)
	return meteredStream{conn, m.meter}, nil
}

type meteredPackets struct {
	net.PacketConn
	*meter
}

func (c meteredPackets) WriteTo(b []byte, addr net.Addr) (int, error) {
	c.packets.Add(1)
	c.packetBytes.Add(int64(len(b)))
	return c.PacketConn.WriteTo(b, addr)
}

type meteredStream struct {
	net.Conn
	*meter
}

func (c meteredStream) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.streamBytes.Add(int64(n))
	return n, err
}

func (c meteredStream) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.streamBytes.Add(int64(n))
	return n, err
}

// A wanResult holds the per-server load and the propagation times of a WAN.
type wanResult struct {
	servers       int
	packets       float64       // per second when idle
	bytes         float64       // per second, in packets and streams
	heap          float64       // KiB
	join, failure time.Duration // join is the median of joinsEach joins
}

const (
	serversEach      = 3
	wanLatency       = 40 * time.Millisecond // one way
	idleFor          = 20 * time.Minute
	joinsEach        = 5           // gossip occasionally misses a server,
	pushPullInterval = time.Minute // which then catches up at its next push/pull
)

// measureWAN simulates a WAN with the given number of datacenters.
func measureWAN(t *testing.T, datacenters int) (l wanResult) {
	l.servers = datacenters * serversEach
	simulate(t, func(s *sim) {
		s.net.Latency(wanLatency)
		m := new(meter)
		c := &eventRecorder{sim: s, received: map[string][]time.Time{}}
		startPool := func(i int) *Pool {
			p := s.start(i, func(cfg *Config) {
				cfg.Kind = WAN
				cfg.Tags.Server, cfg.Tags.Datacenter = true, fmt.Sprintf("dc%d", i/serversEach+1)
				cfg.Network = metered{cfg.Network, m}
			})
			go c.record(p)
			if i > 0 {
				s.join(p, 0)
			}
			return p
		}
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		for i := range l.servers {
			startPool(i)
		}
		s.until(10*time.Minute, "the pool has converged", all(s.pools, func(p *Pool) bool { return alive(p) == l.servers }))
		time.Sleep(5 * time.Minute) // let pending broadcasts drain
		packets, bytes := m.packets.Load(), m.packetBytes.Load()+m.streamBytes.Load()
		time.Sleep(idleFor)
		each := float64(l.servers) * idleFor.Seconds()
		l.packets = float64(m.packets.Load()-packets) / each
		l.bytes = float64(m.packetBytes.Load()+m.streamBytes.Load()-bytes) / each
		runtime.GC()
		runtime.ReadMemStats(&after)
		l.heap = (float64(after.HeapAlloc) - float64(before.HeapAlloc)) / 1024 / float64(l.servers)

		name := func(i int) string { return fmt.Sprintf("node%d.dc%d", i, i/serversEach+1) }
		var joins []time.Duration
		for i := l.servers; i < l.servers+joinsEach; i++ {
			c.watch("join " + name(i))
			startPool(i)
			_, _, last := c.spread("join "+name(i), i, 2*pushPullInterval)
			joins = append(joins, last)
			time.Sleep(pushPullInterval)
		}
		slices.Sort(joins)
		l.join = joins[joinsEach/2]

		var lost []string
		for i := serversEach; i < 2*serversEach; i++ {
			lost = append(lost, "fail "+name(i))
			c.watch(lost[i-serversEach])
		}
		for i := serversEach; i < 2*serversEach; i++ {
			s.net.PowerOff(simHost(i))
		}
		survivors := l.servers + joinsEach - serversEach
		for _, key := range lost {
			_, _, last := c.spread(key, survivors, 10*time.Minute)
			l.failure = max(l.failure, last)
		}
	})
	return l
}

// TestScaleOfWAN measures idle load, a server join and a datacenter failure with 5, 10 and 20 datacenters. It compares them with
// the SWIM and Lifeguard model, and fails if the per-server load grows faster than the WAN.
func TestScaleOfWAN(t *testing.T) {
	tuning := DefaultTuning(WAN)
	var first wanResult
	for _, datacenters := range []int{5, 10, 20} {
		l := measureWAN(t, datacenters)
		n := float64(l.servers)
		rounds := math.Log(n) / math.Log(float64(tuning.GossipNodes+1))
		broadcast := time.Duration(rounds * float64(tuning.GossipInterval+wanLatency))
		interval := float64(tuning.ProbeInterval)
		suspicion := float64(tuning.SuspicionMult) * math.Max(1, math.Log10(n)) * interval
		failure := time.Duration(interval*math.E/(math.E-1)+interval+suspicion) + broadcast
		swim := 2 / tuning.ProbeInterval.Seconds() // a ping and an ack
		t.Logf("%2d datacenters, %2d servers: %.2f packets a second from each (model: %.2f), %.0f bytes a second, %.0f KiB of heap; a join is known to all after %.1f s (%.1f s), a datacenter failure after %.0f s (%.0f s)",
			datacenters, l.servers, l.packets, swim, l.bytes, l.heap, l.join.Seconds(), broadcast.Seconds(), l.failure.Seconds(), failure.Seconds())
		if l.packets > 1.5*swim {
			t.Errorf("a server sends %.2f packets a second, but the model predicts %.2f at any size", l.packets, swim)
		}
		if l.join > 3*broadcast+tuning.GossipInterval {
			t.Errorf("a join takes %s", l.join)
		}
		if l.failure > 2*failure {
			t.Errorf("a datacenter failure takes %s to propagate", l.failure)
		}
		if first.servers == 0 {
			first = l
			continue
		}
		growth := n / float64(first.servers)
		for metric, grew := range map[string]float64{"bytes": l.bytes / first.bytes, "heap": l.heap / first.heap} {
			if grew > 1.25*growth {
				t.Errorf("with %.0f times the servers, each uses %.1f times the %s", growth, grew, metric)
			}
		}
	}
}
