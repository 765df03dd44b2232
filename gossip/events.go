package gossip

import (
	"log/slog"

	"github.com/hashicorp/serf/serf"
)

// EventType is the kind of a membership change.
type EventType int

// The kinds of member event.
const (
	// MemberJoin means that the member joined or recovered.
	MemberJoin EventType = iota
	// MemberUpdate means that the member's tags or address changed.
	MemberUpdate
	// MemberFail means that the member failed. Serf also reports a graceful leave this way if the leave intent is late or lost.
	MemberFail
	// MemberLeave means that the member left gracefully or by force-leave.
	MemberLeave
	// MemberReap means that the member was removed from the member list.
	MemberReap
	// EventsLost means that events were dropped for a slow reader, or that the excluded members have changed. The reader must
	// list the members again. Event.Member is empty.
	EventsLost
)

// String returns the event in one word, for logs.
func (t EventType) String() string {
	if t < MemberJoin || t > EventsLost {
		return "unknown"
	}
	return [...]string{"join", "update", "fail", "leave", "reap", "lost"}[t]
}

// Event is a membership change. Member is the member's state at the time of the event.
type Event struct {
	Type   EventType
	Member Member
}

// UserEvent is a custom event that a member broadcast.
type UserEvent struct {
	Name    string
	Payload []byte
	// LTime is the Lamport time of the event in this pool.
	LTime uint64
}

const (
	// serfBacklog is the capacity of serf's event channel.
	serfBacklog = 1024
	// memberBacklog and userBacklog limit the events queued for a slow reader.
	memberBacklog = 4096
	userBacklog   = 512
)

// eventPump forwards serf's events to the pool's channels through bounded queues. It never waits for a reader, because serf holds
// locks while it delivers an event. It closes both channels when the pool stops.
type eventPump struct {
	in      <-chan serf.Event
	stopped <-chan struct{}
	members chan Event
	users   chan UserEvent
	syncs   chan struct{}
	resync  <-chan struct{} // the excluded members have changed
	observe func(Event)
	log     *slog.Logger

	classify func(Event) Event

	queue     []Event
	userQueue []UserEvent
}

func (p *eventPump) run() {
	defer close(p.members)
	defer close(p.users)
	for {
		memberOut, member := nextSend(p.members, p.queue)
		userOut, user := nextSend(p.users, p.userQueue)
		select {
		case e := <-p.in:
			p.enqueue(e)
		case <-p.resync:
			if len(p.queue) == 0 || p.queue[len(p.queue)-1].Type != EventsLost {
				p.queue = append(p.queue, Event{Type: EventsLost})
			}
		case memberOut <- member:
			p.queue = pop(p.queue)
		case userOut <- user:
			p.userQueue = pop(p.userQueue)
		case <-p.stopped:
			return
		}
	}
}

// nextSend returns the operands of a select case that sends the head of queue. For an empty queue the channel is nil, which
// disables the case.
func nextSend[T any](ch chan T, queue []T) (chan<- T, T) {
	if len(queue) == 0 {
		var zero T
		return nil, zero
	}
	return ch, queue[0]
}

// pop removes the head of queue, and releases the backing array once the queue is empty.
func pop[T any](queue []T) []T {
	var zero T
	queue[0] = zero
	if len(queue) == 1 {
		return nil
	}
	return queue[1:]
}

func (p *eventPump) enqueue(e serf.Event) {
	switch e := e.(type) {
	case serf.MemberEvent:
		for _, m := range e.Members {
			if e.Type == serf.EventMemberJoin || e.Type == serf.EventMemberUpdate { // serf may report "leaving" because of an old leave intent, and sends no event when that ends
				m.Status = serf.StatusAlive
			}
			p.enqueueMember(p.classify(Event{Type: eventTypeOf(e.Type), Member: memberOf(m)}))
		}
	case *serf.Query:
		p.handleQuery(e)
	case serf.UserEvent:
		if len(p.userQueue) >= userBacklog {
			p.log.Warn("dropped user event: consumer is too slow", "event", p.userQueue[0].Name)
			p.userQueue = pop(p.userQueue)
		}
		p.userQueue = append(p.userQueue, UserEvent{Name: e.Name, Payload: e.Payload, LTime: uint64(e.LTime)})
	}
}

func (p *eventPump) enqueueMember(e Event) {
	p.observe(e)
	if len(p.queue) >= memberBacklog {
		p.log.Warn("dropped member events: consumer is too slow", "events", len(p.queue))
		p.queue = append(p.queue[:0:0], Event{Type: EventsLost})
	}
	p.queue = append(p.queue, e)
}

func eventTypeOf(t serf.EventType) EventType {
	switch t {
	case serf.EventMemberJoin:
		return MemberJoin
	case serf.EventMemberLeave:
		return MemberLeave
	case serf.EventMemberFailed:
		return MemberFail
	case serf.EventMemberReap:
		return MemberReap
	default:
		return MemberUpdate
	}
}
