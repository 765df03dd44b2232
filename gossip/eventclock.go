package gossip

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/serf/serf"

	"lictor/gossip/validate"
)

// snapshotFlushDelay exceeds the 500 ms after which serf flushes its snapshot with the next line.
const snapshotFlushDelay = time.Second

// An eventClock keeps the event clock in serf's snapshot current. After a restart, serf delivers every user event above it.
// By itself, serf does not record the events that a join has skipped, and may leave the last line unflushed until it shuts down.
type eventClock struct {
	events   chan serf.Event // for serf's own handlers; they do not reach the pool's readers
	done     chan struct{}   // closed when run returns
	restored atomic.Bool     // serf started with a saved clock
}

// run forwards events to serf's handlers until serf shuts down.
func (c *eventClock) run(handlers chan<- serf.Event, shutdown <-chan struct{}) {
	defer close(c.done)
	var flush <-chan time.Time
	for {
		var e serf.Event
		select {
		case e = <-c.events:
			if e.EventType() == serf.EventUser {
				flush = time.After(snapshotFlushDelay)
			}
		case <-flush:
			e = serf.MemberEvent{Type: serf.EventMemberLeave, Members: []serf.Member{{}}} // a line without effect
		case <-shutdown:
			return
		}
		select {
		case handlers <- e:
		case <-shutdown:
		}
	}
}

// mergeJoin passes the push/pull message of an outbound join to serf, and records that its user events were delivered or skipped.
// A restarted agent skips none in a pool that knows its name, because the saved clock excludes the old ones. Serf uses the join
// argument only for skipping.
func (c *eventClock) mergeJoin(self string, state []byte, merge func(state []byte, join bool)) {
	var remote struct {
		StatusLTimes map[string]serf.LamportTime // by member name
		EventLTime   serf.LamportTime            // of the next event
	}
	valid := len(state) > 0 && validate.Decode(state[1:], &remote) == nil
	_, known := remote.StatusLTimes[self]
	merge(state, !known || !c.restored.Load())
	if !valid || remote.EventLTime <= 1 {
		return
	}
	select {
	case c.events <- serf.UserEvent{LTime: remote.EventLTime - 1}:
	case <-c.done:
	}
}
