package join

import (
	"slices"
	"time"
)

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
	stop       action = iota // use the source no more
	rest                     // nothing is missing
	schedule                 // plan the next attempt
	wait                     // decide again shortly
	joinAny                  // join, subject only to member admission
	joinSafe                 // join a pool that the goal accepts
	askOrigin                // ask the current servers where their data comes from
	stay                     // let the current cluster replace a former one
	findFormer               // look for a former cluster that has a leader
	goBack                   // return to it
	forget                   // drop the source's addresses
)

const (
	// previousHeadStart covers the first attempt with the previous members.
	previousHeadStart = 3 * time.Second
	// clientJoinRate is the mean number of a pool's client agents that may join again per checkInterval. Each join transfers
	// the whole member list, and gossip spreads the servers that one client finds.
	clientJoinRate = 3
	// earlyOriginQueries is the mean number of client agents that ask for the origin as soon as they have moved. The rest wait for their search.
	earlyOriginQueries = 100
)

// progress is the state of one source.
type progress struct {
	attempts  int
	scheduled bool          // the next attempt is planned
	joined    bool          // the join at startup is over
	found     bool          // the last search found a former cluster with a leader
	asked     bool          // for the origin, since that search
	copies    []clusterCopy // the result
}

// A clusterCopy says that a cluster holds the data of a former one.
type clusterCopy struct {
	former, current string
	age             time.Duration // since the restore, by the servers' clock; negative if unknown
	silence         time.Duration // since the last contact with the former servers, by this agent's clock
}

func (c clusterCopy) isRebuild() bool { return c.age >= 0 && c.age < c.silence }

// A situation is the input of decide.
type situation struct {
	progress
	server, leaving bool
	members         int           // alive, including this agent
	overdue         time.Duration // since the planned attempt, or since the source was enabled
	draw            float64       // uniform in [0, 1)
	unmet           string        // see Goal
	moved           bool          // the agent was in another cluster before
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
	case from == RetryJoin && !s.joined && s.moved && s.attempts == 0 && s.overdue < previousHeadStart:
		return wait // retry_join may lead to both clusters. Each would admit a lone agent, which would then connect their pools
	case from == RetryJoin && !s.joined:
		return joinAny
	case from == Former && s.scheduled:
		return findFormer
	case from == Former && !s.asked && (s.attempts > 0 || s.draw*float64(s.members) < earlyOriginQueries):
		return askOrigin
	case from == Former && slices.ContainsFunc(s.copies, clusterCopy.isRebuild):
		return stay
	case from == Former && s.found:
		return goBack
	case !s.scheduled:
		return schedule
	case from == Previous:
		return joinAny
	case s.overdue >= 0 && (s.server || s.draw*float64(s.members) < clientJoinRate):
		return joinSafe
	}
	return wait
}
