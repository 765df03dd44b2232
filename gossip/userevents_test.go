package gossip

import (
	"context"
	"os"
	"testing"
	"time"

	"lictor/gossip/userevent"
	"lictor/internal/acl"
)

// inbox collects p's user events for a node that runs the service "web".
func inbox(t *testing.T, p *Pool) *userevent.Inbox {
	b := userevent.NewInbox(userevent.Target{Node: p.cfg.NodeName, Services: func(yield func(string, []string) bool) {
		yield("web", []string{p.cfg.NodeName + "-tag"})
	}})
	go func() {
		for e := range p.UserEvents() {
			if _, err := b.Receive(e.Name, e.Payload, e.LTime); err != nil {
				t.Error(err)
			}
		}
	}()
	return b
}

func TestUserEventsAreFilteredAndDeliveredOnce(t *testing.T) {
	dir := t.TempDir()
	simulate(t, func(s *sim) {
		i := 0
		s.cluster(4, func(c *Config) {
			if i++; i == 4 {
				c.DataDir = dir
			}
		})
		var boxes []*userevent.Inbox
		for _, p := range s.pools {
			boxes = append(boxes, inbox(t, p))
		}
		fire := func(e userevent.Event) {
			t.Helper()
			service := &userevent.Service{Broadcast: s.pools[1].UserEvent}
			if _, err := service.Fire(context.Background(), acl.AllowAll(), &e); err != nil {
				t.Fatal(err)
			}
		}
		fire(userevent.Event{Name: "all"})
		fire(userevent.Event{Name: "some", NodeFilter: "node[03]"})
		fire(userevent.Event{Name: "tagged", ServiceFilter: "^web$", TagFilter: "node2-"})
		fire(userevent.Event{Name: "none", ServiceFilter: "db"})
		time.Sleep(10 * time.Second)
		for i, want := range []string{"all some", "all", "all tagged", "all some"} {
			if got := received(boxes[i]); got != want {
				t.Errorf("node%d received %q, want %q", i, got, want)
			}
		}
		// After a restart, a node receives the events fired while it was down, but no duplicates.
		s.net.Kill(simHost(3))
		s.pools[3].Stop()
		fire(userevent.Event{Name: "meanwhile"})
		again := inbox(t, s.start(3, func(c *Config) { c.DataDir = dir }))
		time.Sleep(2 * time.Minute)
		if got := received(again); got != "meanwhile" {
			t.Errorf("after its restart it received %q", got)
		}
	})
}

func TestRestartReplaysNoUserEvent(t *testing.T) {
	for _, c := range []struct {
		crash     bool
		join      bool // as retry_join does
		delivered []string
	}{{}, {join: true}, {crash: true}, {crash: true, delivered: []string{"some", "tagged"}}} {
		dir, crashed := t.TempDir(), t.TempDir()
		simulate(t, func(s *sim) {
			service := &userevent.Service{Broadcast: s.start(1, nil).UserEvent}
			fire := func(names ...string) {
				for _, name := range names {
					if _, err := service.Fire(context.Background(), acl.AllowAll(), &userevent.Event{Name: name}); err != nil {
						t.Error(err)
					}
				}
				time.Sleep(10 * time.Second)
			}
			persist := func(c *Config) { c.DataDir = dir }
			fire("all")
			p := s.start(2, persist)
			s.join(p, 1)
			fire(c.delivered...)
			if c.crash { // without the flush in Stop
				if err := os.CopyFS(crashed, os.DirFS(dir)); err != nil {
					t.Error(err)
				}
				dir = crashed
			}
			s.net.Kill(simHost(2))
			p.Stop()
			fire("meanwhile")
			p = s.start(2, persist)
			again := inbox(t, p)
			if c.join {
				s.join(p, 1)
			}
			time.Sleep(time.Minute)
			if got := received(again); got != "meanwhile" {
				t.Errorf("%+v: received %q after the restart", c, got)
			}
		})
	}
}

func TestJoinSkipsUserEventsOfAnotherPoolOrLife(t *testing.T) {
	for _, wiped := range []bool{false, true} {
		dir, empty := t.TempDir(), t.TempDir()
		simulate(t, func(s *sim) {
			for _, host := range []int{1, 3} {
				service := &userevent.Service{Broadcast: s.start(host, nil).UserEvent}
				for range host { // the other pool's clock is ahead
					if _, err := service.Fire(context.Background(), acl.AllowAll(), &userevent.Event{Name: "all"}); err != nil {
						t.Error(err)
					}
				}
			}
			persist := func(c *Config) { c.DataDir = dir }
			p, target := s.start(2, persist), 3
			s.join(p, 1)
			time.Sleep(10 * time.Second)
			p.Stop()
			if wiped {
				dir, target = empty, 1
			} else {
				s.net.Kill(simHost(1))
			}
			p = s.start(2, persist)
			again := inbox(t, p)
			s.join(p, target)
			time.Sleep(time.Minute)
			if got := received(again); got != "" {
				t.Errorf("wiped %t: received %q", wiped, got)
			}
		})
	}
}

func received(b *userevent.Inbox) string {
	text := ""
	events, _ := b.Events()
	for _, name := range []string{"all", "some", "tagged", "none", "meanwhile"} {
		for _, e := range events {
			if e.Name == name {
				text += " " + name
			}
		}
	}
	if text == "" {
		return ""
	}
	return text[1:]
}

// A short pause is not a failure. A member that was declared failed during a long pause recovers.
func TestPausedMemberRecovers(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(5, nil)
		s.net.Pause(simHost(2))
		time.Sleep(2 * time.Second)
		s.net.Resume(simHost(2))
		time.Sleep(30 * time.Second)
		if !all(s.pools, func(p *Pool) bool { return alive(p) == 5 })() {
			t.Error("a two-second pause caused a failure")
		}
		s.net.Pause(simHost(2))
		others := append(append([]*Pool{}, s.pools[:2]...), s.pools[3:]...)
		s.until(time.Minute, "the member has failed", all(others, func(p *Pool) bool { return statusOf(p, "node2") == StatusFailed }))
		s.net.Resume(simHost(2))
		s.until(2*time.Minute, "the member is alive again", all(s.pools, func(p *Pool) bool { return alive(p) == 5 }))
	})
}
