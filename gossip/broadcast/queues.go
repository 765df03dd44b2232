// Package broadcast works around defects in the broadcast queues of memberlist and serf: lost broadcasts, a fixed retransmit
// multiplier, and backlogs that delay serf's messages. It reads the libraries' unexported fields. See ../DESIGN.md.
package broadcast

import (
	"reflect"
	"sync"
	"unsafe"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

// Queues are the queues of memberlist and serf, in the order in which they fill a packet. Neither library exports them.
type Queues struct {
	Members, Intents, Queries, Events *memberlist.TransmitLimitedQueue

	ids []*idCounter // of serf's queues
}

// QueuesOf returns the queues of s. It reports false if a library upgrade has changed the unexported fields. Tests then fail.
func QueuesOf(s *serf.Serf) (q Queues, ok bool) {
	find := func(owner any, name string) *memberlist.TransmitLimitedQueue {
		if queue := unexportedField[*memberlist.TransmitLimitedQueue](owner, name); queue != nil {
			return *queue
		}
		return nil
	}
	q = Queues{
		Members: find(s.Memberlist(), "broadcasts"),
		Intents: find(s, "broadcasts"),
		Queries: find(s, "queryBroadcasts"),
		Events:  find(s, "eventBroadcasts"),
	}
	for _, queue := range q.All() {
		if queue == nil || lockOf(queue) == nil || idCounterOf(queue).last == nil {
			return q, false
		}
	}
	q.ids = []*idCounter{idCounterOf(q.Intents), idCounterOf(q.Queries), idCounterOf(q.Events)}
	return q, true
}

// All returns the four queues in order.
func (q Queues) All() []*memberlist.TransmitLimitedQueue {
	return []*memberlist.TransmitLimitedQueue{q.Members, q.Intents, q.Queries, q.Events}
}

func (q Queues) backlogged() bool {
	return q.Members.NumQueued() > backlogThreshold || q.Intents.NumQueued() > backlogThreshold
}

// SetRetransmitMult changes the multiplier of all queues, which may be in use.
func (q Queues) SetRetransmitMult(mult int) {
	for _, queue := range q.All() {
		mu := lockOf(queue)
		mu.Lock()
		queue.RetransmitMult = mult
		mu.Unlock()
	}
}

func lockOf(q *memberlist.TransmitLimitedQueue) *sync.Mutex {
	return unexportedField[sync.Mutex](q, "mu")
}

// unexportedField returns a field of the struct that owner points to, or nil if it has no field with that name and type.
func unexportedField[T any](owner any, name string) *T {
	field := reflect.ValueOf(owner).Elem().FieldByName(name)
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(unsafe.Pointer(field.UnsafeAddr()))
}
