package raftstore

import (
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

const (
	termEndTimeout   = 10 * time.Second // how long leader tasks may take to end before they count as hung
	termEndPoll      = time.Second
	handoverInterval = time.Minute // between transfers for hung tasks, so that servers that all hang do not keep electing each other
)

// awaitTermEnd waits until the canceled tasks of the last term have ended, and reports whether the next term must begin. leading is
// Raft's latest notification. Raft blocks unless further ones are received, and it may elect this server again meanwhile. The
// cluster then has a leader that serves nothing, so it transfers the leadership once the tasks count as hung.
//
// Only Stop abandons hung tasks. No term follows then.
func (l *leadership) awaitTermEnd(ended <-chan struct{}, leaderCh <-chan bool, leading bool) bool {
	n := l.node
	tick := time.NewTicker(termEndPoll)
	defer tick.Stop()
	canceled, term, hung := time.Now(), n.raft.CurrentTerm(), false
	for {
		select {
		case <-ended:
			return leading
		case leading = <-leaderCh:
			l.ready.Store(false)
			if leading {
				term = n.raft.CurrentTerm()
			} else {
				l.relinquish(term)
			}
		case <-tick.C:
		}
		if !hung && time.Since(canceled) >= termEndTimeout {
			hung = true
			n.Log.Warn("leader tasks have not ended after their term", "tasks", l.taskNames(), "waited", termEndTimeout)
		}
		if hung && n.ctx.Err() != nil {
			return false
		}
		if hung && n.raft.State() == raft.Leader && !n.store.Disk.Stalled.Load() { // diskGuard replaces a leader whose disk has stalled
			l.handOver()
		}
	}
}

// handOver transfers the leadership of a server with hung tasks, at most once per handoverInterval. It repeats a failed transfer
// sooner, if that has caused no election.
func (l *leadership) handOver() {
	n := l.node
	term, others := n.raft.CurrentTerm(), n.peers.otherVoters()
	pause := handoverInterval
	if term == l.handoverTerm && len(others) > 0 {
		pause = termEndTimeout
	}
	if time.Since(l.handoverTime) < pause {
		return
	}
	l.handoverTerm, l.handoverTime = term, time.Now()
	if len(others) == 0 {
		n.Log.Error("cannot lead until the tasks of the last term end, and there is no other voter: restart this server", "tasks", l.taskNames())
		return
	}
	n.Log.Error("cannot lead until the tasks of the last term end: transferring leadership", "tasks", l.taskNames())
	if err := n.transfer.run(n.ctx, others); err != nil {
		n.Log.Warn("failed to transfer leadership", "error", err)
	}
}

func (l *leadership) taskNames() string {
	if l.node.LeaderTasks == nil {
		return ""
	}
	return strings.Join(l.node.LeaderTasks(), ", ")
}
