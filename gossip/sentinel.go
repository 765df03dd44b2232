package gossip

import (
	"reflect"
	"unsafe"

	"github.com/hashicorp/memberlist"
)

// sentinelBroadcast keeps memberlist's broadcast queue from emptying. It is larger than a packet, so it is never sent.
//
// memberlist restarts broadcast IDs whenever the queue empties, even briefly while one broadcast replaces another. It treats
// broadcasts with equal ID, length and transmit count as duplicates and drops the older one. If that one refutes a suspicion, a
// live member is declared dead.
type sentinelBroadcast []byte

func (b sentinelBroadcast) Message() []byte { return b }

func (sentinelBroadcast) Invalidates(memberlist.Broadcast) bool { return false }

func (sentinelBroadcast) Finished() {}

func (sentinelBroadcast) UniqueBroadcast() {}

// queueSentinel adds a sentinelBroadcast to memberlist's broadcast queue.
func queueSentinel(m *memberlist.Memberlist, packetSize int) {
	if queue := broadcastQueue(m); queue != nil {
		queue.QueueBroadcast(make(sentinelBroadcast, packetSize+1))
	}
}

// broadcastQueue returns memberlist's broadcast queue, or nil if the unexported field has changed. memberlist offers no other
// access to it. TestSentinelPreventsLostRefutation fails without the sentinel.
func broadcastQueue(m *memberlist.Memberlist) *memberlist.TransmitLimitedQueue {
	field := reflect.ValueOf(m).Elem().FieldByName("broadcasts")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*memberlist.TransmitLimitedQueue]() {
		return nil
	}
	return *(**memberlist.TransmitLimitedQueue)(unsafe.Pointer(field.UnsafeAddr()))
}
