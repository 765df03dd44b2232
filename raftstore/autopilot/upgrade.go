package autopilot

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// A migration replaces the voters with servers of a newer version. New servers stay non-voters until they match the old
// voters in number. They are then promoted, one becomes the leader, and the old ones are demoted. It requires
// UpgradeVersionTag, because all servers must keep voting during an in-place rolling upgrade.
type migration struct {
	tag      string // "" if no migration is in progress
	newest   string
	wait     bool // there are too few new servers yet
	old      []*ServerState
	upgraded []*ServerState // healthy voters of the newest version
	leader   *ServerState
}

// migration returns the migration in progress, or the zero value.
func (p planner) migration() migration {
	m := migration{tag: p.config.UpgradeVersionTag}
	if m.tag == "" || p.config.DisableUpgradeMigration {
		return migration{}
	}
	m.newest = p.newest()
	ready, older := 0, false
	for i := range p.servers {
		x := &p.servers[i]
		older = older || x.Role != RoleNone && !m.isNew(x)
		switch {
		case x.Role == RoleLeader:
			m.leader = x
		case m.isNew(x) && p.ready(x):
			ready++
		}
		switch {
		case x.Votes() && !m.isNew(x):
			m.old = append(m.old, x)
		case x.Votes() && x.Healthy:
			m.upgraded = append(m.upgraded, x)
		}
	}
	if !older {
		return migration{}
	}
	m.wait = ready+len(m.upgraded) < len(m.old)
	return m
}

// newest returns the highest version among live servers.
func (p planner) newest() string {
	newest := ""
	for i := range p.servers {
		x := &p.servers[i]
		if v := x.Meta[p.config.UpgradeVersionTag]; x.Status == aliveStatus && !x.ReadReplica && compareVersions(v, newest) > 0 {
			newest = v
		}
	}
	return newest
}

// isNew reports whether a server has the newest version.
func (m migration) isNew(x *ServerState) bool {
	return m.tag != "" && compareVersions(x.Meta[m.tag], m.newest) == 0
}

// blocksPromotion reports whether the migration blocks a server's promotion.
func (m migration) blocksPromotion(x *ServerState) bool { return m.tag != "" && m.isNew(x) == m.wait }

// retire demotes old servers once the new ones vote. healthy is the number of healthy voters.
func (m migration) retire(healthy int) []change {
	if m.tag == "" || m.wait || len(m.upgraded) == 0 {
		return nil
	}
	if m.leader != nil && !m.isNew(m.leader) {
		return []change{{transferLeader, slices.MinFunc(m.upgraded, bySeniority), "upgrade migration: server has the target version"}}
	}
	var all []change
	for _, x := range m.old {
		if x.Healthy {
			healthy--
		}
		if healthy >= minVoters {
			all = append(all, change{demoteServer, x, "upgrade migration: replaced by newer voters"})
		}
	}
	return all
}

// compareVersions compares dot-separated parts numerically, or as text if they are not numbers.
func compareVersions(a, b string) int {
	as, bs := strings.Split(a, "."), strings.Split(b, ".")
	for i := range max(len(as), len(bs)) {
		var x, y string
		if i < len(as) {
			x = as[i]
		}
		if i < len(bs) {
			y = bs[i]
		}
		n, err := strconv.Atoi(x)
		k, err2 := strconv.Atoi(y)
		order := cmp.Compare(x, y)
		if err == nil && err2 == nil {
			order = cmp.Compare(n, k)
		}
		if order != 0 {
			return order
		}
	}
	return 0
}
