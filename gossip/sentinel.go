package gossip

import "github.com/hashicorp/memberlist"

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
