package raftstore

import (
	"context"
	"time"

	"lictor/internal/state"
)

// replayRetry is the pause between attempts to pass the first read barrier.
const replayRetry = 100 * time.Millisecond

// catchUp passes the first read barrier without waiting for a read, so that the server can serve stale reads in a later outage.
func (b *readBarrier) catchUp() {
	for n := b.node; n.sleep(replayRetry) && !b.replayed.Load(); {
		_, _ = n.ReadBarrier(n.ctx, state.ReadOptions{}) // success sets replayed
	}
}

// refreshAge fetches the read index while AppendEntries arrive too seldom to show how old the state is, until Stop. Followers that
// are all slow would otherwise stall, although nothing commits without them.
func (b *readBarrier) refreshAge() {
	n := b.node
	for interval := n.diskTimeout / checksPerTimeout / 2; n.sleep(interval); {
		if time.Since(n.stall.currentAt()) >= interval && b.canQueryLeader() {
			ctx, cancel := context.WithTimeout(n.ctx, n.HeartbeatTimeout)
			if point, err := b.fetchReadIndex(ctx, false); err == nil { // a failure lets the age grow
				b.polled.Store(&point)
			}
			cancel()
		}
	}
}

// commitPolled passes the last result of refreshAge to Raft. Raft reads the commit index of a request only after it has stored the
// entries, so on a slow disk, committed entries would wait for one more write.
func (b *readBarrier) commitPolled() {
	if point := b.polled.Swap(nil); point != nil && b.node.store.Observer.Stored.Index() >= point.Index {
		b.node.trans.commit(b.node.ctx, *point)
	}
}
