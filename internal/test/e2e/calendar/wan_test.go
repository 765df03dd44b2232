//go:build e2e && linux

package calendar

import (
	"cmp"
	"time"
)

// cut disconnects a federated datacenter from all other hosts while time passes. Its servers first notice the failure of the
// others, so that the jump can reap them. All hosts keep running, and must take writes meanwhile.
func (s *site) cut(d time.Duration, c *cluster) {
	s.t.Helper()
	s.router.ip("link add island up type bridge")
	for _, h := range c.hosts() {
		s.router.ip("link set " + h.link() + " master island")
	}
	s.eventually("the other datacenters' servers have failed", func() error {
		var members []struct{ Status int }
		err := c.servers[0].api().Call("GET", "/v1/agent/members?wan=1", nil, &members)
		alive := 0
		for _, m := range members {
			if m.Status == 1 {
				alive++
			}
		}
		return cmp.Or(err, expect(alive == len(c.servers), "%d servers are alive", alive))
	})
	s.advance(d)
	for _, other := range s.clusters {
		for _, h := range up(other.hosts()) {
			s.eventually(h.String()+" takes a write during the cut", h.writes)
		}
	}
	for _, h := range c.hosts() {
		s.router.ip("link set " + h.link() + " master lan")
	}
	s.router.ip("link delete island")
}
