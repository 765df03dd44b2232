package raftstore

import (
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
