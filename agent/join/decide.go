package join

import "time"

// A Source supplies addresses to join. The sources are listed in the order in which a starting agent uses them.
type Source int

// The sources.
const (
	Handoff    Source = iota // the live servers from before a restart in place
	Previous                 // the members of the previous run
	RetryJoin                // retry_join or retry_join_wan, and the saved servers of an enrolled agent
	Enrollment               // the servers that have just renewed the agent's credentials
	Former                   // the servers of a client agent's former clusters, and retry_join
)

type action int

const (
	stop     action = iota // use the source no more
	rest                   // nothing is missing
	schedule               // plan the next attempt
	wait                   // decide again shortly
	joinAny                // join, subject only to member admission
	joinSafe               // join a pool that the goal accepts
	goBack                 // return to a former cluster if it has a leader
	forget                 // drop the source's addresses
)

const (
	// previousHeadStart covers the first attempt with the previous members.
	previousHeadStart = 3 * time.Second
	// clientJoinRate is the mean number of a pool's client agents that may join again per checkInterval. Each join transfers
	// the whole member list, and gossip spreads the servers that one client finds.
	clientJoinRate = 3
)

// progress is the state of one source.
type progress struct {
	attempts  int
	scheduled bool // the next attempt is planned
	joined    bool // the join at startup is over
}

// A situation is the input of decide.
type situation struct {
	progress
	server, leaving bool
	members         int           // alive, including this agent
	overdue         time.Duration // since the planned attempt, or since the source was enabled
	draw            float64       // uniform in [0, 1)
	unmet           string        // see Goal
	away            bool          // there is a former cluster to return to
	consul          bool          // the agent uses Consul servers
}

// decide returns what to do next with a source. The first matching row applies.
func decide(from Source, s situation) action {
	switch {
	case s.leaving:
		return stop
	case from == Handoff:
		return joinAny
	case from == Enrollment:
		return joinSafe
	case from == Previous && !s.scheduled && s.attempts >= len(previousDelays) && s.members > 1, from == Former && s.consul:
		return forget
	case from == Former && !s.away, from == RetryJoin && s.unmet == "":
		return rest
	case from == RetryJoin && !s.joined && s.away && s.attempts == 0 && s.overdue < previousHeadStart:
		return wait // retry_join may lead to both clusters. Each would admit a lone agent, which would then connect their pools
	case from == RetryJoin && !s.joined:
		return joinAny
	case !s.scheduled:
		return schedule
	case from == Previous:
		return joinAny
	case from == Former:
		return goBack
	case s.overdue >= 0 && (s.server || s.draw*float64(s.members) < clientJoinRate):
		return joinSafe
	}
	return wait
}
