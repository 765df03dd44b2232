package top

import "slices"

// The measures that are added up over the window.
const (
	requests = iota
	writes
	bytes
	measures
)

type counts [measures]uint64

func (c *counts) add(other *counts) {
	for m, n := range other {
		c[m] += n
	}
}

const (
	// sketchCapacity limits the names in a sketch.
	sketchCapacity = 384
	// sketchRank is the number of names per measure that survive pruning.
	sketchRank = 64
)

// A sketch finds the heaviest names by each measure: it is a Misra-Gries summary that prunes in batches. Counts are exact until
// it is full. After that they are lower bounds, short by at most 1/(sketchRank+1) of the measure's total, so a name with a larger
// share is never missing.
type sketch struct {
	index   map[string]int // position in entries
	entries []sketchEntry
}

type sketchEntry struct {
	name, description string
	counts            counts // since the name was inserted
	scores            counts // counts, less what pruning has subtracted
}

// add counts a name, and may retain it.
func (s *sketch) add(name, description string, c *counts) {
	if !s.addKnown(name, c) {
		s.insert(name, description, c)
	}
}

// addKnown counts a name and reports true, if the sketch has it.
func (s *sketch) addKnown(name string, c *counts) bool {
	i, known := s.index[name]
	if known {
		s.entries[i].counts.add(c)
		s.entries[i].scores.add(c)
	}
	return known
}

// insert counts and retains a name that the sketch lacks.
func (s *sketch) insert(name, description string, c *counts) {
	if s.index == nil {
		s.index = map[string]int{}
	}
	if len(s.entries) == sketchCapacity {
		s.prune()
	}
	s.index[name] = len(s.entries)
	s.entries = append(s.entries, sketchEntry{name: name, description: description, counts: *c, scores: *c})
}

// prune frees at least half of the sketch. For each measure, it subtracts the score that ranks just below sketchRank from all
// names, and then removes those with no score left.
func (s *sketch) prune() {
	var scores [sketchCapacity]uint64
	for m := range measures {
		for i := range s.entries {
			scores[i] = s.entries[i].scores[m]
		}
		slices.Sort(scores[:])
		cut := scores[sketchCapacity-sketchRank-1]
		for i := range s.entries {
			s.entries[i].scores[m] -= min(cut, s.entries[i].scores[m])
		}
	}
	s.entries = slices.DeleteFunc(s.entries, func(e sketchEntry) bool { return e.scores == counts{} })
	clear(s.index)
	for i := range s.entries {
		s.index[s.entries[i].name] = i
	}
}
