package broadcast

import "github.com/hashicorp/memberlist"

// AddSentinel queues a broadcast that stays in q for as long as packets have at most packetSize bytes.
func AddSentinel(q *memberlist.TransmitLimitedQueue, packetSize int) {
	q.QueueBroadcast(make(sentinelBroadcast, packetSize+1))
}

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
