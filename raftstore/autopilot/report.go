package autopilot

import (
	"slices"
	"time"
)

// This file derives the API's reports on redundancy zones and upgrade migrations from a State.

// A Zone is a redundancy zone in the API.
type Zone struct {
	Servers          []string // IDs, in order
	Voters           []string
	FailureTolerance int // healthy servers minus one
}

// Server types: the role that autopilot intends, which may differ from the current one.
const (
	TypeVoter       = "voter"
	TypeReadReplica = "read-replica"
	TypeZoneVoter   = "zone-voter"       // the zone's voter
	TypeZoneExtra   = "zone-extra-voter" // votes for a failed zone
	TypeZoneStandby = "zone-standby"
)

// ZoneOf returns the redundancy zone of a server; "" if it is in none, as read replicas are.
func (c *Config) ZoneOf(x *ServerState) string {
	if c.RedundancyZoneTag == "" || x.ReadReplica {
		return ""
	}
	return x.Meta[c.RedundancyZoneTag]
}

// Zones returns the redundancy zones by name.
func (s *State) Zones(c *Config) map[string]*Zone {
	zones, healthy := map[string]*Zone{}, map[string]int{}
	for i := range s.Servers {
		x := &s.Servers[i]
		name := c.ZoneOf(x)
		if name == "" {
			continue
		}
		if zones[name] == nil {
			zones[name] = &Zone{Voters: []string{}}
		}
		zones[name].Servers = append(zones[name].Servers, x.ID)
		if x.Votes() {
			zones[name].Voters = append(zones[name].Voters, x.ID)
		}
		if x.Healthy {
			healthy[name]++
		}
	}
	for name, n := range healthy {
		zones[name].FailureTolerance = n - 1
	}
	return zones
}

// Types returns the type of each server by ID.
func (s *State) Types(c *Config) map[string]string {
	types, voters := map[string]string{}, map[string][]*ServerState{}
	for i := range s.Servers {
		x := &s.Servers[i]
		switch zone := c.ZoneOf(x); {
		case x.ReadReplica:
			types[x.ID] = TypeReadReplica
		case zone == "":
			types[x.ID] = TypeVoter
		case x.Votes():
			types[x.ID] = TypeZoneExtra
			voters[zone] = append(voters[zone], x)
		default:
			types[x.ID] = TypeZoneStandby
		}
	}
	for _, all := range voters {
		first := slices.MinFunc(all, func(a, b *ServerState) int {
			if a.Healthy != b.Healthy {
				return map[bool]int{true: -1, false: 1}[a.Healthy]
			}
			return bySeniority(a, b)
		})
		types[first.ID] = TypeZoneVoter
	}
	return types
}

// OptimisticFailureTolerance returns how many servers can fail in sequence if standbys are promoted in between.
func (s *State) OptimisticFailureTolerance(c *Config) int {
	voters, healthy := countVoters(s.Servers)
	standby := 0
	for i := range s.Servers {
		if x := &s.Servers[i]; x.Healthy && x.Role == RoleNonVoter && c.ZoneOf(x) != "" {
			standby++
		}
	}
	if tolerance(voters, healthy) < 0 {
		return 0 // promotion needs a quorum
	}
	return tolerance(voters, healthy+standby)
}

// Upgrade is the progress of an upgrade migration in the API.
type Upgrade struct {
	Status        string
	TargetVersion string `json:",omitempty"`
	UpgradeVersions
	TargetVersionReadReplicas []string                    `json:",omitempty"`
	OtherVersionReadReplicas  []string                    `json:",omitempty"`
	RedundancyZones           map[string]*UpgradeVersions `json:",omitempty"`
}

// UpgradeVersions are the IDs of servers by version and vote.
type UpgradeVersions struct {
	TargetVersionVoters    []string `json:",omitempty"`
	TargetVersionNonVoters []string `json:",omitempty"`
	OtherVersionVoters     []string `json:",omitempty"`
	OtherVersionNonVoters  []string `json:",omitempty"`
}

func (v *UpgradeVersions) add(x *ServerState, target bool) {
	into := &v.OtherVersionNonVoters
	switch {
	case target && x.Votes():
		into = &v.TargetVersionVoters
	case target:
		into = &v.TargetVersionNonVoters
	case x.Votes():
		into = &v.OtherVersionVoters
	}
	*into = append(*into, x.ID)
}

// Upgrade returns the migration's progress, or nil without UpgradeVersionTag.
func (s *State) Upgrade(c *Config, now time.Time) *Upgrade {
	if c.UpgradeVersionTag == "" {
		return nil
	}
	p := planner{servers: s.Servers, config: *c, now: now}
	u := &Upgrade{Status: p.upgradeStatus(), TargetVersion: p.newest()}
	for i := range s.Servers {
		x := &s.Servers[i]
		target := compareVersions(x.Meta[c.UpgradeVersionTag], u.TargetVersion) == 0
		switch {
		case x.ReadReplica && target:
			u.TargetVersionReadReplicas = append(u.TargetVersionReadReplicas, x.ID)
		case x.ReadReplica:
			u.OtherVersionReadReplicas = append(u.OtherVersionReadReplicas, x.ID)
		default:
			u.add(x, target)
		}
		if zone := c.ZoneOf(x); zone != "" {
			if u.RedundancyZones == nil {
				u.RedundancyZones = map[string]*UpgradeVersions{}
			}
			if u.RedundancyZones[zone] == nil {
				u.RedundancyZones[zone] = &UpgradeVersions{}
			}
			u.RedundancyZones[zone].add(x, target)
		}
	}
	return u
}

// upgradeStatus names the migration's current step.
func (p planner) upgradeStatus() string {
	m := p.migration()
	switch {
	case p.config.DisableUpgradeMigration:
		return "disabled"
	case m.tag == "":
		return "idle"
	case m.wait:
		return "await-new-voters"
	}
	for _, c := range p.planVoters() {
		switch c.action {
		case promoteServer:
			return "promoting"
		case transferLeader:
			return "leader-transfer"
		case demoteServer:
			return "demoting"
		}
	}
	if len(m.old) > 0 {
		return "await-new-servers"
	}
	return "await-server-removal"
}
