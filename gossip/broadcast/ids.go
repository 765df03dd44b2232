package broadcast

import (
	"sync"

	"github.com/hashicorp/memberlist"
)

// idRange exceeds the number of broadcasts that can be queued between two packets.
const idRange = 1 << 20

// An idCounter keeps one of serf's queues from reusing broadcast IDs. A queue restarts them when a packet takes all its broadcasts,
// although it then queues those again. A sentinelBroadcast would prevent that, but would count in serf's queue metrics.
type idCounter struct {
	mu   *sync.Mutex // the queue's; guards the fields below
	last *int64      // the queue's counter
	base int64
}

func idCounterOf(q *memberlist.TransmitLimitedQueue) *idCounter {
	return &idCounter{mu: lockOf(q), last: unexportedField[int64](q, "idGen")}
}

func (c *idCounter) advance() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.base += idRange
	*c.last = c.base
}

// AdvanceIDs moves serf's queues to unused broadcast IDs. Call it after taking broadcasts from them, always on the same result of QueuesOf.
// Two broadcasts can still get the same ID if each is queued between the filling of a packet and this call.
func (q Queues) AdvanceIDs() {
	for _, c := range q.ids {
		c.advance()
	}
}
