//go:build e2e && linux

package calendar

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// cut disconnects a federated datacenter from all other hosts while time passes. Both sides first notice the failure of the
// other's servers, so that the jump can reap them. All hosts keep running, and must take writes meanwhile.
func (s *site) cut(d time.Duration, c *cluster) {
	s.t.Helper()
	s.router.ip("link add island up type bridge")
	for _, h := range c.hosts() {
		s.router.ip("link set " + h.link() + " master island")
	}
	for _, other := range s.clusters {
		s.eventually(other.servers[0].String()+" has no live server across the cut", func() error { return other.servers[0].seesNoServerAcross(c) })
	}
	s.advance(d)
	for _, other := range s.clusters {
		for _, h := range up(other.hosts()) {
			s.eventually(h.String()+" takes a write during the cut", h.writes)
		}
		s.eventually(other.servers[0].String()+" has reaped the failed servers", func() error {
			members, err := other.servers[0].wanMembers()
			return cmp.Or(err, expect(!slices.ContainsFunc(members, func(m wanMember) bool { return m.Status != statusAlive }), "it lists %v", members))
		})
	}
	for _, h := range c.hosts() {
		s.router.ip("link set " + h.link() + " master lan")
	}
	s.router.ip("link delete island")
}

const statusAlive = 1

type wanMember struct {
	Addr   string
	Status int
}

func (h *host) wanMembers() (members []wanMember, err error) {
	err = h.api().Call("GET", "/v1/agent/members?wan=1", nil, &members)
	return members, err
}

func (h *host) seesNoServerAcross(island *cluster) error {
	members, err := h.wanMembers()
	for _, m := range members {
		if m.Status == statusAlive && slices.Contains(addrs(island.servers), m.Addr) != (h.cluster == island) {
			return fmt.Errorf("%s is alive", m.Addr)
		}
	}
	return err
}
