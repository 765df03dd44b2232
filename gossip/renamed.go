package gossip

import "cmp"

// OnePerID returns members without the former names of renamed agents, in the same order. Of the members with one node ID, it keeps
// the one that is alive, or else leaving. Among equals, it keeps the one that joined or was alive last.
//
// The status alone cannot decide between two members that are gone. Preferring the one that left would take the old name's leave for
// the agent's, and preferring the one that failed would let the old name's failure hide a leave.
func (p *Pool) OnePerID(members []Member) []Member {
	chosen := make(map[string]int, len(members))
	for i := range members {
		m := &members[i]
		if at, ok := chosen[m.Meta.ID]; !ok || (m.Meta.ID != "" && p.supersedes(m, &members[at])) {
			chosen[m.Meta.ID] = i
		}
	}
	current := make([]Member, 0, len(chosen))
	for i := range members {
		if id := members[i].Meta.ID; id == "" || chosen[id] == i {
			current = append(current, members[i])
		}
	}
	return current
}

func (p *Pool) supersedes(m, other *Member) bool {
	liveness := func(s Status) int {
		switch s {
		case StatusAlive:
			return 2
		case StatusLeaving:
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(liveness(m.Status), liveness(other.Status)), cmp.Compare(p.table.LastAlive(m.Name), p.table.LastAlive(other.Name))) > 0
}
