package gossip

import (
	"log/slog"
	"strings"
	"testing"

	"time"

	"github.com/hashicorp/serf/serf"
)

func TestMemberAdvertisesReconnectTimeout(t *testing.T) {
	simulate(t, func(s *sim) {
		a := s.start(1, func(c *Config) { c.ReconnectTimeout = time.Minute })
		b := s.start(2, func(c *Config) { c.Tags.ReconnectTimeout = time.Second })
		s.join(b, 1)
		b.Stop()
		s.until(50*time.Second, "the member is reaped", func() bool { return a.NumMembers() == 1 })
	})
}

func TestLogsAreRateLimited(t *testing.T) {
	var out lockedBuffer
	l := newLogBridge(slog.New(slog.NewTextHandler(&out, nil)), func(string) ([]any, bool) { return nil, false })
	for i := range 10_000 {
		l.Printf("[ERR] memberlist: malformed packet %d", i)
		l.Printf("[ERR] memberlist: the same again")
	}
	l.Printf("[DEBUG] serf: quiet")
	l.Printf("[INFO] serf: loud")
	l.Printf("no level")
	if n := strings.Count(out.String(), "malformed"); n < warningBurst-1 || n > warningBurst+5 {
		t.Errorf("%d errors logged", n)
	}
	if n := strings.Count(out.String(), "the same again"); n != 1 {
		t.Errorf("duplicate error logged %d times", n)
	}
	if s := out.String(); strings.Contains(s, "quiet") || !strings.Contains(s, "loud") || !strings.Contains(s, "no level") {
		t.Error(s[len(s)-200:])
	}
}

func TestSlowReaderGetsEventsLost(t *testing.T) {
	simulate(t, func(s *sim) {
		p := s.start(1, nil)
		q := &eventPump{members: make(chan Event), users: make(chan UserEvent), observe: func(Event) {}, log: p.log}
		for range memberBacklog + 10 {
			q.enqueueMember(Event{Type: MemberUpdate, Member: Member{Name: "x"}})
		}
		if len(q.queue) > memberBacklog || q.queue[0].Type != EventsLost {
			t.Errorf("%d events queued, first %v", len(q.queue), q.queue[0].Type)
		}
	})
}

// Serf reports a joining or restarted member as leaving while an old leave intent is still circulating.
func TestJoinEventReportsAlive(t *testing.T) {
	q := &eventPump{observe: func(Event) {}, classify: func(e Event) Event { return e }}
	for i, eventType := range []serf.EventType{serf.EventMemberJoin, serf.EventMemberUpdate} {
		q.enqueue(serf.MemberEvent{Type: eventType, Members: []serf.Member{{Name: "x", Status: serf.StatusLeaving}}})
		if e := q.queue[i]; e.Member.Status != StatusAlive {
			t.Errorf("%v: %s is %s", eventType, e.Member.Name, e.Member.Status)
		}
	}
}
