package simulation

import (
	"strings"
	"time"
)

const (
	serverPort = 8300
	gossipPort = 8301
	// backlogTime is how long a slow follower needs for a bulk write. It exceeds the bound of a revocation.
	backlogTime = 80 * time.Second
	// maxValueSize is the default of limits.kv_max_value_size. Two such values fill one append to a follower's log.
	maxValueSize = 512 << 10
)

// slowDisk mostly stays below the 5 s after which a disk counts as hung.
func (s *simulation) slowDisk(n *node) {
	delay := between(s.rng, 500*time.Millisecond, 5500*time.Millisecond)
	s.history.note("  each append takes %s", delay.Round(time.Millisecond))
	n.Disk.SetDelay(delay)
	s.writeBulk(n, min(2*int(backlogTime/delay), 70), maxValueSize)
}

func (s *simulation) slowLink(n *node) {
	rate := (64 + s.rng.IntN(128)) << 10
	s.history.note("  each connection carries %d KiB/s", rate>>10)
	s.Net.Throttle(n.Addr, rate)
	s.writeBulk(n, int(backlogTime/time.Second), rate)
}

// writeBulk overwrites a key through another server, so that a slow server falls behind. It does not block, and stops at heal.
func (s *simulation) writeBulk(slow *node, count, size int) {
	c, round, value := s.newClient(), s.heals.Load(), strings.Repeat("x", size)
	n := pick(s.rng, s.nodesWhere(func(n *node) bool { return n.Server && n.dc == slow.dc && n != slow }))
	s.clients.Go(func() {
		for ; count > 0 && c.sleep(20*time.Millisecond) && s.heals.Load() == round; count-- {
			n.request("PUT", "/v1/kv/bulk", value)
		}
		n.request("DELETE", "/v1/kv/bulk", "")
	})
}

// cutOneDirection drops the traffic from or to a server, on its links to the servers, the client agents or both.
func (s *simulation) cutOneDirection(n *node) {
	direction, peers := pick(s.rng, []string{"from", "to"}), pick(s.rng, []string{"agents", "servers", "client agents"})
	s.history.note("  no traffic %s the %s", direction, peers)
	for _, other := range s.nodes {
		switch {
		case other.dc != n.dc, peers == "servers" && !other.Server, peers == "client agents" && other.Server:
		case direction == "from":
			s.Net.CutOneWay(other.Addr, n.Addr)
		default:
			s.Net.CutOneWay(n.Addr, other.Addr)
		}
	}
}

// blockPort returns a fault that acts like a wrong firewall rule.
func blockPort(port uint16) func(*simulation, *node) {
	return func(s *simulation, n *node) {
		direction := pick(s.rng, []string{"incoming", "incoming", "outgoing", "all"})
		s.history.note("  for %s traffic", direction)
		if direction != "outgoing" {
			s.Net.BlockIncoming(n.Addr, port)
		}
		if direction != "incoming" {
			s.Net.BlockOutgoing(n.Addr, port)
		}
	}
}
