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
func plan(p planner) []change {
	var all []change
	for i := range p.servers {
		if c, ok := p.reconcile(&p.servers[i]); ok {
			all = append(all, c)
		}
	}
	all = append(all, p.planVoters()...)
	if p.config.CleanupDeadServers {
		all = append(all, p.cleanUp()...)
	}
	return all
}

// reconcile matches a server's Raft membership to its gossip status. Raft requires unique addresses: a new server replaces a
// dead peer at its address, and a peer that took another peer's address waits until that one has moved. RPCs reach it by ID
// meanwhile.
func (p planner) reconcile(x *ServerState) (change, bool) {
	other := p.configuredAt(x.Address)
	switch member := x.Role != RoleNone; {
	case member && (x.Status == leftStatus || x.Status == leavingStatus) && x.Role != RoleLeader:
		return change{removeServer, x, "left the cluster"}, true
	case !member && x.Status == aliveStatus && x.rejection == "" && other == nil:
		return change{addServer, x, "joined the cluster"}, true
	case !member && x.Status == aliveStatus && x.rejection == "" && p.absent(other):
		return change{removeServer, other, "server " + x.ID + " took over its address"}, true
	case member && x.Status == aliveStatus && x.configured != x.Address && other == nil:
		return change{moveServer, x, "address changed from " + x.configured}, true
	}
	return change{}, false
}

// absent reports whether a peer is known not to be alive.
func (p planner) absent(x *ServerState) bool {
	return x.Status != aliveStatus && (x.Status != noStatus || p.now.Sub(p.since) >= discoveryGrace)
}

// configuredAt returns the peer with an address in the Raft configuration, or nil.
func (p planner) configuredAt(address string) *ServerState {
	for i := range p.servers {
		if x := &p.servers[i]; x.Role != RoleNone && x.configured == address {
			return x
		}
	}
	return nil
}

// ready reports whether a non-voter has been healthy long enough for promotion. A new leader skips the stabilization time,
// so that a new cluster need not wait.
func (p planner) ready(x *ServerState) bool {
	stable := time.Duration(p.config.ServerStabilizationTime)
	if p.now.Sub(p.since) < stable+stable/10 {
		stable = 0
	}
	return x.Role == RoleNonVoter && x.Status == aliveStatus && x.Healthy && !x.ReadReplica && p.now.Sub(x.StableSince) >= stable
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
func (p planner) zones(m migration) map[string]*zone {
	all := map[string]*zone{}
	for i := range p.servers {
		x := &p.servers[i]
		if x.ReadReplica || x.Role == RoleNone {
			continue
		}
		key := "server " + x.ID
		if zone := p.config.ZoneOf(x); zone != "" {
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
		case p.ready(x) && !m.blocksPromotion(x):
			z.standby = append(z.standby, x)
		}
	}
	for _, z := range all {
		slices.SortStableFunc(z.voters, bySeniority)
		slices.SortStableFunc(z.standby, bySeniority)
	}
	return all
}

// bySeniority orders the leader first, then the servers that have been stable the longest.
func bySeniority(a, b *ServerState) int {
	if (a.Role == RoleLeader) != (b.Role == RoleLeader) {
		return map[bool]int{true: -1, false: 1}[a.Role == RoleLeader]
	}
	return cmp.Or(a.StableSince.Compare(b.StableSince), cmp.Compare(a.ID, b.ID))
}

// planVoters selects one healthy voter per zone, plus one for each zone without a healthy server. Promotions precede demotions.
func (p planner) planVoters() []change {
	m := p.migration()
	zones := p.zones(m)
	var promotions, demotions []change
	lostZones, healthy := 0, 0
	keys := slices.Sorted(maps.Keys(zones))
	for _, key := range keys {
		z := zones[key]
		healthy += len(z.voters)
		switch {
		case len(z.voters) == 0 && len(z.standby) > 0:
			promotions = append(promotions, change{promoteServer, z.standby[0], "healthy and stable"})
		case z.votes && !z.healthy && p.config.RedundancyZoneTag != "":
			lostZones++
		}
	}
	for _, key := range keys {
		z := zones[key]
		if len(z.voters) == 0 {
			continue
		}
		for _, x := range z.voters[1:] {
			if lostZones--; lostZones < 0 && healthy > minVoters {
				demotions = append(demotions, change{demoteServer, x, "redundancy zone has another voter"})
				healthy--
			}
		}
		for _, x := range z.unhealthy {
			demotions = append(demotions, change{demoteServer, x, "unhealthy, and its redundancy zone has a healthy voter"})
		}
	}
	for _, key := range keys {
		for _, x := range zones[key].standby {
			if lostZones > 0 && len(zones[key].voters) > 0 {
				promotions = append(promotions, change{promoteServer, x, "another zone has no healthy server"})
				lostZones--
			}
		}
	}
	demotions = append(demotions, p.demoteReplicas()...)
	if len(promotions) == 0 {
		demotions = append(demotions, m.retire(healthy)...)
	}
	return append(promotions, demotions...)
}

// demoteReplicas demotes read replicas.
func (p planner) demoteReplicas() []change {
	var all []change
	for i := range p.servers {
		if x := &p.servers[i]; x.ReadReplica && x.Role == RoleVoter && x.Status == aliveStatus {
			all = append(all, change{demoteServer, x, "read replica"})
		}
	}
	return all
}

// cleanUp removes dead non-voters, and dead voters whose removal raises the failure tolerance. It removes at most a minority
// of the voters and keeps at least MinQuorum.
func (p planner) cleanUp() []change {
	var all []change
	var dead []*ServerState
	voters, healthy := countVoters(p.servers)
	for i := range p.servers {
		x := &p.servers[i]
		switch failed := x.Status == failedStatus || x.Status == noStatus && !x.Healthy && p.now.Sub(x.StableSince) >= unknownTimeout; {
		case failed && x.Votes() && x.Role != RoleLeader:
			dead = append(dead, x)
		case failed && x.Role == RoleNonVoter:
			all = append(all, change{removeServer, x, "server failed"})
		}
	}
	slices.SortStableFunc(dead, bySeniority)
	limit := min(len(dead), (voters-1)/2, voters-int(min(p.config.MinQuorum, uint(voters))))
	best := 0
	for n := 1; n <= limit; n++ {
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
