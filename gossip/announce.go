package gossip

import (
	"context"
	"time"

	"github.com/hashicorp/serf/serf"
)

const (
	// announceRounds is the number of broadcasts after a join. Each can miss a member.
	announceRounds = 3
	// announceGap is the number of gossip intervals between two of them. A broadcast replaces the unsent copies of the one before.
	announceGap = 5
)

// AnnounceSelf broadcasts that this agent is alive, in the background. After a join, only the joined member spreads that news.
// Consul sends as few as four copies, and members that have stopped or that already know this agent can get them all.
func (p *Pool) AnnounceSelf() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.state == stateRunning && p.announcements.Swap(announceRounds) == 0 {
		p.calls.Go(p.sendAnnouncements)
	}
}

// sendAnnouncements runs until none is left or the pool stops.
func (p *Pool) sendAnnouncements() {
	for {
		_ = p.withQueryLock(context.Background(), broadcastAlive) // fails only if the pool has stopped
		if p.announcements.Add(-1) == 0 {
			return
		}
		select {
		case <-time.After(announceGap * p.cfg.Tuning.GossipInterval):
		case <-p.done:
			return
		}
	}
}

// broadcastAlive queues an alive message with a new incarnation, which every member passes on.
func broadcastAlive(s *serf.Serf) error {
	if s.State() == serf.SerfAlive {
		// The error only says that copies are still queued. Behind the backlog of a large join, they stay so for minutes.
		_ = s.Memberlist().UpdateNode(time.Nanosecond)
	}
	return nil
}
