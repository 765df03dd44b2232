//go:build e2e && linux

package calendar

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// advance lets time pass. On a suspended host, only the wall clock moves.
func (s *site) advance(d time.Duration) {
	s.offset += d
	for _, h := range s.hosts {
		if h.state == suspended {
			h.setClock(h.skew)
		} else {
			s.must(h.clock.Advance(d))
		}
	}
}

// setClock puts the host's wall clock ahead of the site's true time by skew. Zero corrects it, as NTP does.
func (h *host) setClock(skew time.Duration) {
	h.skew = skew
	h.site.must(h.clock.Set(h.site.offset + skew))
}

// off cuts the power of hosts while time passes.
func (s *site) off(d time.Duration, hosts ...*host) {
	s.t.Helper()
	for _, h := range hosts {
		h.powerOff()
	}
	s.advanceWithout(d, hosts)
	for _, h := range hosts {
		h.powerOn()
	}
}

// suspend pauses hosts and disconnects them while time passes. Their timers stand still.
func (s *site) suspend(d time.Duration, hosts ...*host) {
	s.t.Helper()
	for _, h := range hosts {
		h.state = suspended
		for _, p := range h.processes() {
			s.must(p.Freeze())
		}
		s.router.ip("link set " + h.link() + " nomaster")
	}
	s.advanceWithout(d, hosts)
	for _, h := range hosts {
		h.state = running
		s.router.ip("link set " + h.link() + " master lan")
		for _, p := range h.processes() {
			s.must(p.Thaw())
		}
	}
}

// advanceWithout lets time pass while hosts are absent. A cluster that keeps its quorum first notices their absence, so that the
// jump can reap them, and it takes a write before they return.
func (s *site) advanceWithout(d time.Duration, absent []*host) {
	s.t.Helper()
	for _, h := range absent {
		if c := h.cluster; c.hasQuorum() {
			s.eventually("the servers miss "+h.name, func() error {
				alive, err := up(c.servers)[0].aliveMembers()
				return cmp.Or(err, expect(!slices.Contains(alive, h.addr), "it is alive"))
			})
		}
	}
	s.advance(d)
	for _, c := range s.clusters {
		if c.hasQuorum() {
			s.eventually("the remaining servers take a write", up(c.servers)[0].writes)
		}
	}
}

func (c *cluster) hasQuorum() bool { return len(up(c.servers)) > len(c.servers)/2 }

func (h *host) processes() []*proccluster.Process {
	return append([]*proccluster.Process{h.agent}, h.programs...)
}

// powerOff kills the host's agent and programs. Checks leave the host out until powerOn.
func (h *host) powerOff() {
	for _, p := range h.processes() {
		p.Kill()
	}
	h.state, h.offAt = poweredOff, h.clock.Now()
}

// powerOn starts the host's agent and programs. One of several servers must refuse to start after a week, and name the file that
// the operator then deletes.
func (h *host) powerOn() {
	h.t.Helper()
	const rejoinAgeMax, metadata = 7 * day, "/var/lib/lictor/server_metadata.json"
	if servers := h.cluster.servers; len(servers) > 1 && slices.Contains(servers, h) && h.clock.Now().Sub(h.offAt) > rejoinAgeMax {
		h.site.must(h.agent.Start())
		code, err := h.agent.Wait(proccluster.Timeout)
		refused := code != 0 && strings.Contains(h.agent.LatestLog(), "remove "+metadata)
		h.site.must(cmp.Or(err, expect(refused, "%s exits with %d, and does not say to remove %s", h, code, metadata)))
		h.site.must(os.Remove(h.path(metadata)))
	}
	h.state, h.booting = running, true
	for _, p := range h.processes() {
		h.site.must(p.Start())
	}
}
