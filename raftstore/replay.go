package raftstore

import (
	"cmp"
	"time"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
)

// Replayed reports whether this server has applied everything that was committed before it started.
//
// A server starts from its latest snapshot, and only a leader can tell it which of the later log entries are committed. Until it
// has passed one read barrier, its state can be older than what it served before the restart, so it serves no stale read.
func (n *Node) Replayed() bool { return n.reads.replayed.Load() }

// replayRetry is the pause between attempts to pass the first read barrier.
const replayRetry = 100 * time.Millisecond

// catchUp passes the first read barrier without waiting for a read, so that the server can serve stale reads in a later outage.
func (b *readBarrier) catchUp() {
	for n := b.node; n.sleep(replayRetry) && !n.Replayed(); {
		_, _ = n.ReadBarrier(n.ctx, state.ReadOptions{}) // success sets replayed
	}
}

// Contact reports whether a leader is known and the time since its last contact, or since this server started if there was none. A
// stalled server is out of contact since its last progress. Contact does not block.
func (n *Node) Contact() state.ReadMeta {
	stalledFor := n.stalledFor()
	if n.IsLeader() || (stalledFor > 0 && n.raft.State() == raft.Leader) {
		return state.ReadMeta{KnownLeader: stalledFor == 0, LastContact: stalledFor}
	}
	silence := time.Since(cmp.Or(n.lastContact(), n.started))
	return state.ReadMeta{KnownLeader: n.raft.Leader() != "" && stalledFor == 0, LastContact: max(silence, stalledFor)}
}
