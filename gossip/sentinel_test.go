package gossip

import (
	"testing"

	"github.com/hashicorp/memberlist"

	"lictor/gossip/broadcast"
)

// namedBroadcast is a broadcast about one member.
type namedBroadcast struct{ name, text string }

func (n *namedBroadcast) Name() string                          { return n.name }
func (n *namedBroadcast) Message() []byte                       { return []byte(n.text) }
func (n *namedBroadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (n *namedBroadcast) Finished()                             {}

// transmitted queues a suspicion, its refutation and another broadcast of equal length, and returns the messages sent afterwards.
func transmitted(q *memberlist.TransmitLimitedQueue) map[string]bool {
	q.QueueBroadcast(&namedBroadcast{"b", "b is suspected"})
	q.GetBroadcasts(2, 1400)
	q.QueueBroadcast(&namedBroadcast{"b", "b lives"})
	q.QueueBroadcast(&namedBroadcast{"c", "c lives"})
	got := map[string]bool{}
	for range 20 {
		for _, b := range q.GetBroadcasts(2, 1400) {
			got[string(b)] = true
		}
	}
	return got
}

func TestSentinelPreventsLostRefutation(t *testing.T) {
	queue := func() *memberlist.TransmitLimitedQueue {
		return &memberlist.TransmitLimitedQueue{RetransmitMult: 4, NumNodes: func() int { return 3 }}
	}
	if got := transmitted(queue()); got["b lives"] {
		t.Error("memberlist no longer drops the refutation: remove broadcast/sentinel.go")
	}
	q := queue()
	broadcast.AddSentinel(q, 1400)
	if got := transmitted(q); !got["b lives"] || !got["c lives"] || len(got) != 2 {
		t.Errorf("with the sentinel, sent %v", got)
	}
	q.Prune(1)
	if q.NumQueued() != 1 {
		t.Errorf("%d broadcasts left after pruning, want 1", q.NumQueued())
	}
	simulate(t, func(s *sim) {
		queues, ok := broadcast.QueuesOf(s.start(1, nil).instance.Load().serf)
		if !ok {
			t.Fatal("the broadcast queues have moved: see broadcast/queues.go")
		}
		q := queues.Members
		for len(q.GetBroadcasts(2, 1400)) > 0 { // drain the pool's own alive message
		}
		if got := transmitted(q); !got["b lives"] {
			t.Errorf("a started pool dropped the refutation and sent %v", got)
		}
	})
}

// A packet with room for one event gives the second event the transmit count of the first.
func TestEventsOfEqualLengthStayQueued(t *testing.T) {
	simulate(t, func(s *sim) {
		p := s.start(1, nil)
		space := 1400
		for _, name := range []string{"a", "b"} {
			if err := p.UserEvent(name, nil); err != nil {
				t.Fatal(err)
			}
			space = len(p.instance.Load().conf.MemberlistConfig.Delegate.GetBroadcasts(0, space)[0])
		}
		if queued := p.Stats()["event_queue"]; queued != "2" {
			t.Errorf("%s events are queued, want 2", queued)
		}
	})
}
