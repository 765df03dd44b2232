package autopilot

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// A planner holds the inputs of one reconciliation.
type planner struct {
	servers []ServerState // by ID
	config  Config
	since   time.Time // when autopilot started on this leader
	now     time.Time
}

// An action is a type of membership change.
type action string

// The actions.
const (
	addServer      action = "add"     // as a non-voter
	moveServer     action = "move"    // to another address
	promoteServer  action = "promote" // to voter
	demoteServer   action = "demote"  // to non-voter
	removeServer   action = "remove"
	transferLeader action = "transfer leadership to"
)

// A change is one action on one server.
type change struct {
	action action
	server *ServerState
	reason string
}

// minVoters is the number of healthy voters below which no healthy server is demoted for a zone or an upgrade.
const minVoters = 3

// unknownTimeout is how long a peer must be missing from gossip to count as dead. A new leader may not know all members yet.
const unknownTimeout = time.Minute

// discoveryGrace is how long a new leader waits before it gives an unknown peer's address to another server. Both may have
// moved.
const discoveryGrace = 10 * time.Second

// plan returns the changes to apply, in order. It has no side effects.
func plan(s planner) []change {
	var all []change
	for i := range s.servers {
		if c, ok := s.reconcile(&s.servers[i]); ok {
			all = append(all, c)
		}
	}
	all = append(all, s.vote()...)
	if s.config.CleanupDeadServers {
		all = append(all, s.cleanUp()...)
	}
	return all
}

// reconcile matches a server's Raft membership to its gossip status. Raft requires unique addresses: a new server replaces a
// dead peer at its address, and a peer that took another peer's address waits until that one has moved. RPCs reach it by ID
// meanwhile.
func (s planner) reconcile(x *ServerState) (change, bool) {
	other := s.configuredAt(x.Address)
	switch member := x.Role != RoleNone; {
	case member && (x.Status == leftStatus || x.Status == leavingStatus) && x.Role != RoleLeader:
		return change{removeServer, x, "left the cluster"}, true
	case !member && x.Status == aliveStatus && x.rejection == "" && other == nil:
		return change{addServer, x, "joined the cluster"}, true
	case !member && x.Status == aliveStatus && x.rejection == "" && s.absent(other):
		return change{removeServer, other, "server " + x.ID + " took over its address"}, true
	case member && x.Status == aliveStatus && x.configured != x.Address && other == nil:
		return change{moveServer, x, "address changed from " + x.configured}, true
	}
	return change{}, false
}

// absent reports whether a peer is known not to be alive.
func (s planner) absent(x *ServerState) bool {
	return x.Status != aliveStatus && (x.Status != noStatus || s.now.Sub(s.since) >= discoveryGrace)
}

// configuredAt returns the peer with an address in the Raft configuration, or nil.
func (s planner) configuredAt(address string) *ServerState {
	for i := range s.servers {
		if x := &s.servers[i]; x.Role != RoleNone && x.configured == address {
			return x
		}
	}
	return nil
}

// ready reports whether a non-voter has been healthy long enough for promotion. A new leader skips the stabilization time,
// so that a new cluster need not wait.
func (s planner) ready(x *ServerState) bool {
	stable := time.Duration(s.config.ServerStabilizationTime)
	if s.now.Sub(s.since) < stable+stable/10 {
		stable = 0
	}
	return x.Role == RoleNonVoter && x.Status == aliveStatus && x.Healthy && !x.ReadReplica && s.now.Sub(x.StableSince) >= stable
}

// A zone groups the servers with one value of RedundancyZoneTag, of which one votes. An untagged server is its own zone.
type zone struct {
	voters    []*ServerState // healthy ones, the leader first, then the longest healthy
	unhealthy []*ServerState // voters that are alive, but not healthy
	standby   []*ServerState // promotable, longest healthy first
	healthy   bool           // has a healthy server
	votes     bool           // has a voter
}

// zones groups the potential voters. During an upgrade migration, servers of the new version form separate zones.
func (s planner) zones(m migration) map[string]*zone {
	all := map[string]*zone{}
	for i := range s.servers {
		x := &s.servers[i]
		if x.ReadReplica || x.Role == RoleNone {
			continue
		}
		key := "server " + x.ID
		if zone := s.config.ZoneOf(x); zone != "" {
			key = "zone " + zone
		}
		if m.isNew(x) {
			key = "new " + key
		}
		z := all[key]
		if z == nil {
			z = &zone{}
			all[key] = z
		}
		z.healthy, z.votes = z.healthy || x.Healthy, z.votes || x.Votes()
		switch {
		case x.Votes() && x.Healthy:
			z.voters = append(z.voters, x)
		case x.Votes() && x.Status == aliveStatus:
			z.unhealthy = append(z.unhealthy, x)
		case s.ready(x) && !m.waits(x):
			z.standby = append(z.standby, x)
		}
	}
	for _, z := range all {
		slices.SortStableFunc(z.voters, longest)
		slices.SortStableFunc(z.standby, longest)
	}
	return all
}

func longest(a, b *ServerState) int {
	if (a.Role == RoleLeader) != (b.Role == RoleLeader) {
		return map[bool]int{true: -1, false: 1}[a.Role == RoleLeader]
	}
	return cmp.Or(a.StableSince.Compare(b.StableSince), cmp.Compare(a.ID, b.ID))
}

// vote selects one healthy voter per zone, plus one for each zone without a healthy server. Promotions precede demotions.
func (s planner) vote() []change {
	m := s.migration()
	zones := s.zones(m)
	var given, taken []change
	lost, healthy := 0, 0
	keys := slices.Sorted(maps.Keys(zones))
	for _, key := range keys {
		z := zones[key]
		healthy += len(z.voters)
		switch {
		case len(z.voters) == 0 && len(z.standby) > 0:
			given = append(given, change{promoteServer, z.standby[0], "healthy and stable"})
		case z.votes && !z.healthy && s.config.RedundancyZoneTag != "":
			lost++
		}
	}
	for _, key := range keys {
		z := zones[key]
		if len(z.voters) == 0 {
			continue
		}
		for _, x := range z.voters[1:] {
			if lost--; lost < 0 && healthy > minVoters {
				taken = append(taken, change{demoteServer, x, "redundancy zone has another voter"})
				healthy--
			}
		}
		for _, x := range z.unhealthy {
			taken = append(taken, change{demoteServer, x, "unhealthy, and its redundancy zone has a healthy voter"})
		}
	}
	for _, key := range keys {
		for _, x := range zones[key].standby {
			if lost > 0 && len(zones[key].voters) > 0 {
				given = append(given, change{promoteServer, x, "another zone has no healthy server"})
				lost--
			}
		}
	}
	taken = append(taken, s.replicas()...)
	if len(given) == 0 {
		taken = append(taken, m.retire(healthy)...)
	}
	return append(given, taken...)
}

// replicas demotes read replicas.
func (s planner) replicas() []change {
	var all []change
	for i := range s.servers {
		if x := &s.servers[i]; x.ReadReplica && x.Role == RoleVoter && x.Status == aliveStatus {
			all = append(all, change{demoteServer, x, "read replica"})
		}
	}
	return all
}

// cleanUp removes dead non-voters, and dead voters whose removal raises the failure tolerance. It removes at most a minority
// of the voters and keeps at least MinQuorum.
func (s planner) cleanUp() []change {
	var all []change
	var dead []*ServerState
	voters, healthy := countVoters(s.servers)
	for i := range s.servers {
		x := &s.servers[i]
		switch gone := x.Status == failedStatus || x.Status == noStatus && !x.Healthy && s.now.Sub(x.StableSince) >= unknownTimeout; {
		case gone && x.Votes() && x.Role != RoleLeader:
			dead = append(dead, x)
		case gone && x.Role == RoleNonVoter:
			all = append(all, change{removeServer, x, "server failed"})
		}
	}
	slices.SortStableFunc(dead, longest)
	most := min(len(dead), (voters-1)/2, voters-int(min(s.config.MinQuorum, uint(voters))))
	best := 0
	for n := 1; n <= most; n++ {
		if tolerance(voters-n, healthy) > tolerance(voters-best, healthy) {
			best = n
		}
	}
	for _, x := range dead[:best] {
		all = append(all, change{removeServer, x, "server failed and has been replaced"})
	}
	return all
}

// tolerance is how many of the healthy voters may fail before there is no quorum.
func tolerance(voters, healthy int) int { return healthy - (voters/2 + 1) }
