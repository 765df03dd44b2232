package gossip

import (
	"fmt"
	"testing"
	"time"

	"lictor/internal/test/kit/tier"
)

// cutOver replaces three servers with three others, which then join one client agent. The clients send as few copies of a broadcast
// as Consul does. It requires that every client lists the new servers within five seconds.
func cutOver(s *sim, clients int) {
	const firstOld, firstNew, firstClient = 1, 4, 7
	asConsul := func(c *Config) { c.Tuning.RetransmitMult = 4 }
	var fleet, servers []*Pool
	for i := range 3 {
		s.join(s.start(firstOld+i, server("")), firstOld)
		servers = append(servers, s.start(firstNew+i, server("new")))
		s.join(servers[i], firstNew)
	}
	for i := range clients {
		fleet = append(fleet, s.start(firstClient+i, asConsul))
		s.join(fleet[i], firstOld)
	}
	s.until(2*time.Minute, "the old pool forms", all(fleet, func(p *Pool) bool { return p.NumMembers() == clients+3 }))
	time.Sleep(10 * time.Second) // for the broadcasts of these joins
	for i := range 3 {
		s.kill(firstOld + i)
	}
	for _, p := range servers {
		s.join(p, firstClient)
		p.AnnounceSelf()
	}
	s.until(5*time.Second, "every client lists the new servers", all(fleet, func(p *Pool) bool { return p.NumMembers() == clients+6 }))
}

func TestCutoverReachesEveryClient(t *testing.T) {
	for _, row := range []struct{ clients, runs int }{{2, 30}, {3, 10}, {60, 1}} {
		t.Run(fmt.Sprint(row.clients, " clients"), func(t *testing.T) {
			if row.clients > 10 {
				tier.Slow(t)
			}
			for range row.runs {
				simulate(t, func(s *sim) { cutOver(s, row.clients) })
			}
		})
	}
}

func TestAnnouncementDoesNotUndoLeave(t *testing.T) {
	simulate(t, func(s *sim) {
		peer, p := s.start(1, nil), s.start(2, server("one"))
		s.join(p, 1)
		p.AnnounceSelf()
		if err := p.Leave(s.t.Context()); err != nil {
			s.t.Fatal(err)
		}
		p.AnnounceSelf()
		time.Sleep(10 * time.Second)
		if got := statusOf(peer, "node2"); got != StatusLeft {
			s.t.Errorf("the server is %v", got)
		}
	})
}
