package clusterreg

import (
	"log/slog"
	"time"
)

const (
	// overdueAfter is how long after an agent's last report the leader suspects that heartbeats are held up there.
	overdueAfter = reportInterval * 3 / 2
	// lostAfter is how long after its last report an agent counts as lost, along with the heartbeats that were sent to it.
	lostAfter = 5 * time.Second
	// failoverTime is how long a load balancer may keep using an agent that fails. HAProxy's default checks take up to 12 s.
	failoverTime = 15 * time.Second
	// maxHeartbeatGap limits how long one heartbeat stands in for the missing reports of its agent.
	maxHeartbeatGap = 10 * time.Minute
	// memberInterval is how often the leader reads the gossip members.
	memberInterval = 2 * time.Second
)

// A Member is a gossip member that has cluster_registration enabled. It may have failed or left.
type Member struct {
	Name          string
	Server, Alive bool
}

// agents is what the leader knows about the agents that take heartbeats. TTLs.mu guards it, and its times are those of the queue.
type agents struct {
	log    *slog.Logger
	byName map[string]*agent // bounded by the gossip pool

	// lossEnd is the latest time at which a heartbeat may have been sent to an agent that lost it.
	lossEnd time.Time
	// update sets the remaining fields.
	overdue     bool // an agent is late with its report, but not lost yet
	allSilent   bool // there are agents, and none reports or forwards heartbeats
	clientsLost bool // there are client agents, and all are lost
}

type agent struct {
	Member
	reported time.Time // its last report, or when it was first seen
	returned time.Time // its first report after it was lost
	epoch    uint64    // see Report; 0 before the first one
	lost     bool
	// forwardsUntil is when the next heartbeat is due at the latest, if heartbeats arrive while the reports do not.
	forwardsUntil time.Time
	// alternative is another agent that the same instances use, such as the next one behind a load balancer. It may be nil.
	alternative *agent
}

// setMembers adds and removes agents. One that has failed or left stays until gossip reaps it, because it may return.
func (s *agents) setMembers(members []Member, now time.Time) {
	previous := s.byName
	s.byName = make(map[string]*agent, len(members))
	for _, m := range members {
		a := previous[m.Name]
		if a == nil {
			a = &agent{reported: now, lost: !m.Alive}
		}
		if a.Alive && !m.Alive {
			a.forwardsUntil = time.Time{}
		}
		a.Member = m
		s.byName[m.Name] = a
		delete(previous, m.Name)
	}
	for _, a := range previous {
		s.lose(a)
		a.alternative = nil
	}
}

// report records a Report.
func (s *agents) report(r *Report, now time.Time) {
	a := s.byName[r.Agent]
	switch {
	case a == nil:
		return
	case a.lost:
		s.log.Info("an agent forwards heartbeats again", "node", a.Name)
		a.lost, a.returned = false, now
	case a.epoch != 0 && a.epoch != r.Epoch:
		s.recordLoss(now)
	}
	if now.Sub(a.reported) <= overdueAfter { // regular reports reveal an outage sooner than heartbeats do
		a.forwardsUntil = time.Time{}
	}
	a.reported, a.epoch = now, r.Epoch
}

// heartbeatArrived keeps the clock running until the check's next heartbeat is due, if the named agent's reports are missing.
// The agent still counts as lost, because whatever stops its reports may stop other heartbeats too.
func (s *agents) heartbeatArrived(name string, ttl time.Duration, now time.Time) {
	until := now.Add(min(ttl, maxHeartbeatGap) + lostAfter)
	if a := s.byName[name]; a != nil && (a.lost || now.Sub(a.reported) > overdueAfter) {
		a.forwardsUntil = latest(a.forwardsUntil, until)
	}
}

// update finds the agents that are overdue or lost.
func (s *agents) update(now time.Time) {
	var overdue, reporting, clients, lostClients int
	var forwardsUntil time.Time
	for _, a := range s.byName {
		forwardsUntil = latest(forwardsUntil, a.forwardsUntil)
		silence := now.Sub(a.reported)
		if silence > lostAfter {
			s.lose(a)
		}
		switch {
		case a.lost:
		case silence > overdueAfter:
			overdue++
		default:
			reporting++
		}
		if !a.Server {
			clients++
			if a.lost {
				lostClients++
			}
		}
	}
	s.overdue = overdue > 0
	s.allSilent = len(s.byName) > 0 && reporting == 0 && !forwardsUntil.After(now)
	s.clientsLost = clients > 0 && lostClients == clients
}

func (s *agents) lose(a *agent) {
	if a.lost {
		return
	}
	a.lost = true
	s.recordLoss(a.reported)
	s.log.Warn("extended the TTLs of cluster registrations, because an agent stopped forwarding heartbeats", "node", a.Name)
}

// recordLoss records that an agent began to lose heartbeats at a time.
func (s *agents) recordLoss(at time.Time) { s.lossEnd = latest(s.lossEnd, at.Add(failoverTime)) }

// forwarded records that a check's heartbeat came through the named agent, and its previous one through last, which may be nil.
// It returns the agent, or nil for an unknown one.
func (s *agents) forwarded(name string, last *agent) *agent {
	a := s.byName[name]
	if a != nil && s.isMember(last) && last != a {
		last.alternative = a
	}
	return a
}

func (s *agents) isMember(a *agent) bool { return a != nil && s.byName[a.Name] == a }

// lostUntil returns the latest time at which a heartbeat may have been lost, for a check whose last one came through via.
func (s *agents) lostUntil(via *agent) time.Time {
	if via == nil {
		return s.lossEnd
	}
	return latest(s.lossEnd, via.returned)
}

// reachable reports whether an instance whose last heartbeat came through via has a way to send the next one. That other agents
// work proves nothing, because the instance may be unable to use them. If via is unknown, as on a new leader, the leader assumes
// that a datacenter with such client agents needs one of them.
func (s *agents) reachable(via *agent) bool {
	if !s.isMember(via) {
		return !s.clientsLost
	}
	return !via.lost || (via.alternative != nil && !via.alternative.lost)
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
