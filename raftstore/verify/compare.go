package verify

import (
	"fmt"
	"maps"
	"slices"
)

// Reasons why a server that differs keeps running.
const (
	noMajority     = "no majority of the voters agrees on one state"
	otherLineage   = "the other servers may have copied one state or loaded another release's snapshot, so this server may be the correct one"
	leaderDiffers  = "the leader's state differs too, so it cannot resync from the leader yet"
	notConfirmed   = "a second round did not confirm the difference"
	nothingToMatch = "no other server with this build answered"
)

// A round is one comparison at one checkpoint.
type round struct {
	Report
	leader   string             // ID
	digests  map[string]*Digest // by ID, of the servers that hashed their state
	diverged map[string]bool    // IDs of the servers that must stop if another round confirms it
}

// compare fills in the report and diverged from the digests.
func (r *round) compare() {
	groups := map[string][]*Replica{} // by hash
	for i := range r.Servers {
		if s := &r.Servers[i]; r.digests[s.ID] != nil {
			if len(r.digests) == 1 {
				s.Detail = nothingToMatch
				return
			}
			s.Hash = r.digests[s.ID].sum()
			groups[s.Hash] = append(groups[s.Hash], s)
		}
	}
	reference := largest(groups)
	for _, s := range reference {
		s.Status, r.Status = Equal, Equal
	}
	for _, s := range slices.Concat(slices.Collect(maps.Values(groups))...) {
		if s.Status != Equal {
			s.Status, r.Status = Different, Different
			s.Tables = r.differingTables(s, reference)
			s.Detail = r.reasonToKeep(s, reference)
			r.diverged[s.ID] = s.Detail == ""
		}
	}
	r.Lineage = r.majorityLineage(reference)
	if r.Lineage == "" && r.Status == Equal && r.isMajority(reference) {
		// These servers may be copies of one state. A new lineage lets them outvote each other later, but no server that is absent now.
		r.Lineage = fmt.Sprintf("verified-%d-%s", r.Index, reference[0].Hash)
	}
}

// majorityLineage returns the lineage that a majority of the voters in a group shares, or "". Each of them has computed its state by
// itself since their common starting point. A server that has copied another's state since then has a different lineage.
func (r *round) majorityLineage(group []*Replica) string {
	byLineage := map[string][]*Replica{}
	for _, s := range group {
		lineage := r.digests[s.ID].Lineage
		byLineage[lineage] = append(byLineage[lineage], s)
		if r.isMajority(byLineage[lineage]) {
			return lineage
		}
	}
	return ""
}

// reasonToKeep returns why a server that differs must not be stopped, or "".
func (r *round) reasonToKeep(s *Replica, reference []*Replica) string {
	switch {
	case !r.isMajority(reference):
		return noMajority
	case r.majorityLineage(reference) != r.digests[s.ID].Lineage:
		return otherLineage
	case s.ID != r.leader && !slices.ContainsFunc(reference, func(o *Replica) bool { return o.ID == r.leader }):
		return leaderDiffers
	}
	return ""
}

// largest returns the group with the most voters, or nil if there is a tie.
func largest(groups map[string][]*Replica) (group []*Replica) {
	most := -1
	for _, g := range groups {
		if n := countVoters(g); n > most {
			group, most = g, n
		} else if n == most {
			group = nil
		}
	}
	return group
}

// isMajority reports whether a group has a majority of all voters, including those that were not compared. A sole voter has none:
// nothing confirms its state.
func (r *round) isMajority(group []*Replica) bool {
	voters := 0
	for _, s := range r.Servers {
		if s.Voter {
			voters++
		}
	}
	return len(group) > 1 && countVoters(group) > voters/2
}

func countVoters(group []*Replica) (n int) {
	for _, s := range group {
		if s.Voter {
			n++
		}
	}
	return n
}

// differingTables lists the tables in which a server differs from the reference, or without one from any other server.
func (r *round) differingTables(s *Replica, reference []*Replica) []string {
	others := slices.Collect(maps.Values(r.digests))
	if len(reference) > 0 {
		others = []*Digest{r.digests[reference[0].ID]}
	}
	own, differing := r.digests[s.ID].Tables, map[string]bool{}
	for _, other := range others {
		for _, table := range slices.Concat(slices.Collect(maps.Keys(own)), slices.Collect(maps.Keys(other.Tables))) {
			if own[table] != other.Tables[table] {
				differing[table] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(differing))
}

// needsConfirmation reports whether a second round could stop a server.
func (r *round) needsConfirmation() bool {
	return slices.Contains(slices.Collect(maps.Values(r.diverged)), true)
}

// conclude returns the report of two rounds, and marks the servers that diverged in both as stopped. second may be nil.
func conclude(first, second *round) Report {
	last := first
	if second != nil && second.Status == Different {
		last = second
	}
	for i := range last.Servers {
		if s := &last.Servers[i]; last.diverged[s.ID] {
			if s.Stopped = last != first && first.diverged[s.ID]; !s.Stopped {
				s.Detail = notConfirmed
			}
		}
	}
	return last.Report
}
