// Package fakenet is an in-memory network with fault injection, for running whole agents in tests. It blocks only on channels,
// condition variables and timers, so it works in the fake time of a testing/synctest bubble. It starts no long-lived goroutines and
// needs no cleanup.
//
// A Host implements the network interfaces of packages gossip and rpc, and returns the same errors as package net.
//
// It models these properties of TCP:
//   - Bytes arrive in order, after the latency. Write blocks while 256 KiB are in flight or unread.
//   - Lost segments are retransmitted with exponential backoff.
//   - A connection over a cut link hangs. It resumes soon after the link heals, or fails with ETIMEDOUT after 15 minutes.
//   - Killing a process resets its connections.
//   - A dial to a port without a listener is refused. A dial to an unreachable host blocks until it times out.
//   - There are no keepalives: an idle connection to a powered-off host stays open.
package fakenet

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"
)

// DefaultLatency is the one-way latency between two hosts. Up to 10% of random jitter is added.
const DefaultLatency = time.Millisecond

// Network is a set of hosts. It is safe for concurrent use. Faults take effect immediately, also for data in flight. Methods
// identify a host by its IP address and panic if the address is invalid.
type Network struct {
	// mu guards the fields below and those of all machines, hosts, connections and sockets. Blocking calls release it, usually by
	// waiting on a sync.Cond.
	mu         sync.Mutex
	rng        *rand.Rand
	latency    time.Duration
	machines   map[netip.Addr]*machine
	cuts       map[[2]netip.Addr]bool
	oneWay     map[[2]netip.Addr]bool // links that are blocked from the first address to the second
	udpBlocked map[[2]netip.Addr]bool // pairs between which UDP is dropped
	links      map[*link]struct{}
}

// machine holds the fault state of an IP address. It outlives the processes that run on it.
type machine struct {
	addr       netip.Addr
	host       *Host // the most recent process, or nil
	partition  int   // machines in different partitions cannot reach each other
	isolated   bool
	paused     bool
	poweredOff bool
	loss       float64
	delay      time.Duration
	bandwidth  int      // bytes per second, or 0 for no limit
	blockedIn  []uint16 // its ports that other hosts cannot reach
	blockedOut []uint16 // ports of other hosts that it cannot reach
	nextPort   uint16
	resumed    *sync.Cond // signaled when a pause may have ended
}

// New returns an empty network. The seed initializes the random source for jitter and loss.
func New(seed uint64) *Network {
	return &Network{
		rng: rand.New(rand.NewPCG(seed, seed)), latency: DefaultLatency, machines: map[netip.Addr]*machine{},
		cuts: map[[2]netip.Addr]bool{}, oneWay: map[[2]netip.Addr]bool{}, udpBlocked: map[[2]netip.Addr]bool{}, links: map[*link]struct{}{},
	}
}

// Host returns the process running at an IP address. If there is none, it starts one and powers the machine on.
func (n *Network) Host(addr string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.machine(addr)
	if m.host == nil || m.host.dead {
		m.host = newHost(n, m)
		m.poweredOff, m.paused = false, false
		n.retryBlocked()
	}
	return m.host
}

// machine returns the machine at addr, creating it if necessary. The caller holds mu.
func (n *Network) machine(addr string) *machine {
	a, err := netip.ParseAddr(addr)
	if err != nil {
		panic(fmt.Sprintf("fakenet: %q is not an IP address", addr))
	}
	a = a.Unmap()
	m := n.machines[a]
	if m == nil {
		m = &machine{addr: a, poweredOff: true, nextPort: firstEphemeral, resumed: sync.NewCond(&n.mu)}
		n.machines[a] = m
	}
	return m
}

// update calls fn under mu with the machines at addrs, then retries blocked operations.
func (n *Network) update(fn func(machines []*machine), addrs ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	machines := make([]*machine, len(addrs))
	for i, a := range addrs {
		machines[i] = n.machine(a)
	}
	fn(machines)
	n.retryBlocked()
}

// retryBlocked retries stalled streams and wakes paused readers after the faults have changed. The caller holds mu.
func (n *Network) retryBlocked() {
	now := time.Now()
	for l := range n.links {
		l.near.out.retry(now)
		l.far.out.retry(now)
	}
	for _, m := range n.machines {
		m.resumed.Broadcast()
	}
}

// Latency sets the one-way latency between all hosts.
func (n *Network) Latency(d time.Duration) { n.update(func([]*machine) { n.latency = d }) }

// Delay adds d to the latency of all traffic to and from a host.
func (n *Network) Delay(addr string, d time.Duration) {
	n.update(func(m []*machine) { m[0].delay = d }, addr)
}

// Cut cuts the link between two hosts: packets are lost, connections hang.
func (n *Network) Cut(a, b string) {
	n.update(func(m []*machine) { n.cuts[pair(m[0], m[1])] = true }, a, b)
}

// CutOneWay blocks packets and connection data from one host to another until HealAll. Neither can open a connection to the other.
func (n *Network) CutOneWay(from, to string) {
	n.update(func(m []*machine) { n.oneWay[[2]netip.Addr{m[0].addr, m[1].addr}] = true }, from, to)
}

// BlockIncoming drops all TCP and UDP traffic from other hosts to one port of a host, like a firewall, until HealAll. Established
// connections to the port hang in both directions. The host's own connections and packets are not affected.
func (n *Network) BlockIncoming(addr string, port uint16) {
	n.update(func(m []*machine) { m[0].blockedIn = append(m[0].blockedIn, port) }, addr)
}

// BlockOutgoing is like BlockIncoming for the traffic from a host to one port of all other hosts.
func (n *Network) BlockOutgoing(addr string, port uint16) {
	n.update(func(m []*machine) { m[0].blockedOut = append(m[0].blockedOut, port) }, addr)
}

// Throttle limits each connection of a host to a number of bytes per second in each direction, so that a bulk transfer is slow
// while heartbeats on another connection are not. Zero removes the limit. Data in flight keeps its arrival time.
func (n *Network) Throttle(addr string, bytesPerSecond int) {
	n.update(func(m []*machine) { m[0].bandwidth = bytesPerSecond }, addr)
}

// Reset breaks all connections of a host at both ends and drops their data in flight. The process keeps running.
func (n *Network) Reset(addr string) {
	n.update(func(m []*machine) {
		for l := range n.links {
			if l.near.host.machine == m[0] || l.far.host.machine == m[0] {
				l.near.fail(syscall.ECONNRESET)
				l.far.fail(syscall.ECONNRESET)
			}
		}
	}, addr)
}

// Heal undoes Cut for two hosts.
func (n *Network) Heal(a, b string) {
	n.update(func(m []*machine) { delete(n.cuts, pair(m[0], m[1])) }, a, b)
}

// BlockUDP drops all packets between two hosts, like a firewall. It does not affect connections, and HealAll does not undo it.
func (n *Network) BlockUDP(a, b string) {
	n.update(func(m []*machine) { n.udpBlocked[pair(m[0], m[1])] = true }, a, b)
}

func pair(a, b *machine) [2]netip.Addr {
	if b.addr.Less(a.addr) {
		a, b = b, a
	}
	return [2]netip.Addr{a.addr, b.addr}
}

// Partition splits the network into the given groups plus one group of all other hosts, replacing any earlier partition. Hosts in
// different groups cannot reach each other.
func (n *Network) Partition(groups ...[]string) {
	n.update(func([]*machine) {
		for _, m := range n.machines {
			m.partition = 0
		}
		for i, group := range groups {
			for _, addr := range group {
				n.machine(addr).partition = i + 1
			}
		}
	})
}

// Isolate cuts a host off from all others.
func (n *Network) Isolate(addr string) {
	n.update(func(m []*machine) { m[0].isolated = true }, addr)
}

// Rejoin undoes Isolate.
func (n *Network) Rejoin(addr string) {
	n.update(func(m []*machine) { m[0].isolated = false }, addr)
}

// HealAll removes all cuts, blocked ports, partitions and isolations.
func (n *Network) HealAll() {
	n.update(func([]*machine) {
		clear(n.cuts)
		clear(n.oneWay)
		for _, m := range n.machines {
			m.partition, m.isolated = 0, false
			m.blockedIn, m.blockedOut = nil, nil
		}
	})
}

// Loss drops the given fraction (0 to 1) of the traffic to and from a host. Lost TCP segments are retransmitted, so they arrive
// late.
func (n *Network) Loss(addr string, fraction float64) {
	n.update(func(m []*machine) { m[0].loss = fraction }, addr)
}

// Pause suspends a host like SIGSTOP. Connections stay open and new ones can be established, but the process receives nothing. Its
// outgoing packets are dropped and its outgoing connection data is held. Its goroutines keep running.
func (n *Network) Pause(addr string) {
	n.update(func(m []*machine) { m[0].paused = true }, addr)
}

// Resume undoes Pause and delivers the data that was held.
func (n *Network) Resume(addr string) {
	n.update(func(m []*machine) { m[0].paused = false }, addr)
}

// Kill terminates the process at addr like kill -9: it closes the listeners and resets the connections. The Host becomes unusable;
// Network.Host starts a new one.
func (n *Network) Kill(addr string) { n.terminate(addr, false) }

// PowerOff simulates a power failure: it terminates the process without notifying its peers. The machine does not respond until
// Network.Host starts it again.
func (n *Network) PowerOff(addr string) { n.terminate(addr, true) }

func (n *Network) terminate(addr string, silently bool) {
	n.update(func(ms []*machine) {
		m := ms[0]
		m.poweredOff = silently
		m.paused = false
		if m.host != nil {
			m.host.kill(silently)
		}
	}, addr)
}

// reaches reports whether traffic from a can reach b, ignoring pauses. The caller holds mu.
func (n *Network) reaches(a, b *machine) bool {
	if a.poweredOff || b.poweredOff {
		return false
	}
	return a == b || a.partition == b.partition && !a.isolated && !b.isolated && !n.cuts[pair(a, b)] && !n.oneWay[[2]netip.Addr{a.addr, b.addr}]
}

// portBlocked reports whether a firewall drops the traffic from a to a port of b. The caller holds mu.
func portBlocked(a, b *machine, port uint16) bool {
	return a != b && (slices.Contains(a.blockedOut, port) || slices.Contains(b.blockedIn, port))
}

// transmissionTime returns how long Throttle makes size bytes occupy a connection between a and b. The caller holds mu.
func transmissionTime(a, b *machine, size int) (d time.Duration) {
	for _, m := range []*machine{a, b} {
		if a != b && m.bandwidth > 0 {
			d = max(d, time.Duration(size)*time.Second/time.Duration(m.bandwidth))
		}
	}
	return d
}

// sampleTransit draws the transit time from a to b and whether the transmission is lost. The caller holds mu.
func (n *Network) sampleTransit(a, b *machine) (d time.Duration, lost bool) {
	if a == b {
		return 0, false
	}
	d = n.latency + a.delay + b.delay
	d += time.Duration(n.rng.Float64() * float64(d) / 10)
	return d, a.loss > 0 && n.rng.Float64() < a.loss || b.loss > 0 && n.rng.Float64() < b.loss
}
