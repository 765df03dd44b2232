package raftstore

import (
	"time"

	"golang.org/x/time/rate"
)

// Raft announces a commit with the next AppendEntries, which takes up to 100 ms in a quiet cluster. A follower therefore
// fetches the read index after it stores an entry, so that its blocking queries and streams wake promptly.
const (
	commitPollRate     = 50 // per second; at a higher write rate, the next write announces the commit first
	commitPollBurst    = 100
	minCommitPollDelay = time.Millisecond // lets the acknowledgement reach the leader
	maxCommitPollDelay = 32 * time.Millisecond
)

// pollCommits runs until Stop.
func (b *readBarrier) pollCommits() {
	n, stored := b.node, &b.node.store.Observer.Stored
	limiter := rate.NewLimiter(commitPollRate, commitPollBurst)
	for index := stored.Index(); stored.Await(n.ctx, index+1) == nil; {
		index = stored.Index()
		for delay := minCommitPollDelay; delay <= maxCommitPollDelay; delay *= 2 {
			if !n.sleep(max(delay, limiter.Reserve().Delay())) {
				return
			}
			if n.raft.CommitIndex() >= index || stored.Index() != index {
				break
			}
			// On the leader this fails without an RPC.
			if point, err := b.queryLeader(n.ctx, ReadIndex{}); err != nil || point.Index >= index {
				break
			}
		}
	}
}
