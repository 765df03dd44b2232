package revision

import (
	"slices"

	"lictor/internal/state"
)

const (
	// stepShare is the reciprocal of the share of a large history that one step removes. Every Enable reads all revisions of its
	// prefix, so smaller steps would multiply the work, and other writes would wait nearly as long.
	stepShare = 16
	// maxStep limits that share, in revisions.
	maxStep = 50_000
)

// A Plan divides the work of enabling a setting into log entries.
type Plan struct {
	// Steps are the settings to enable first, in order. Their limits descend from the present ones to the requested ones.
	Steps []Setting
	// TakenOver is the number of revisions that a new prefix takes over from the enclosing one. One entry moves them all.
	TakenOver int
	// KeysAbove is the number of keys that have more than MaxRevisions. One entry removes a revision of each.
	KeysAbove int
}

// Plan returns the plan for enabling s. A step removes about batch revisions, or more in a large history: see stepShare.
func (s *Setting) Plan(tx *state.Tx, batch int) (p Plan) {
	present := SettingFor(tx, s.Prefix)
	if present == nil {
		return p
	}
	isNew := present.Prefix != s.Prefix
	lowers := s.MaxRevisions < present.MaxRevisions || s.MaxBytes < present.MaxBytes
	if !isNew && !lowers {
		return p
	}
	c := s.countRevisions(tx)
	if isNew {
		p.TakenOver = c.revisions
	}
	if s.MaxRevisions < len(c.keysAbove) {
		p.KeysAbove = c.keysAbove[s.MaxRevisions]
	}
	if lowers && c.revisions > batch {
		p.Steps = s.steps(present, c, batch)
	}
	return p
}

func (s *Setting) steps(present *Setting, c revisionCounts, batch int) (steps []Setting) {
	batch = max(batch, min(c.revisions/stepShare, maxStep))

	// Enable enforces the count first, so the steps do too. Otherwise they would evict revisions that fit in the end.
	step, removed := *s, 0
	step.MaxBytes = max(s.MaxBytes, present.MaxBytes)
	for limit := len(c.keysAbove) - 1; limit >= s.MaxRevisions; limit-- {
		if removed > 0 && removed+c.keysAbove[limit] > batch {
			step.MaxRevisions = limit + 1
			steps = append(steps, step)
			removed = 0
		}
		removed += c.keysAbove[limit]
	}

	step.MaxRevisions, step.MaxBytes = s.MaxRevisions, c.bytes
	stride := max(int64(batch)*revisionOverhead, min(c.bytes/stepShare, maxStep*revisionOverhead))
	if removed == 0 { // otherwise the next step completes the count
		step.MaxBytes -= stride
	}
	for ; step.MaxBytes > s.MaxBytes; step.MaxBytes -= stride {
		steps = append(steps, step)
	}
	return steps
}

// revisionCounts describes the revisions to which a setting would apply.
type revisionCounts struct {
	revisions int
	keysAbove []int // at position n, the number of keys that have more than n revisions
	bytes     int64 // what counts against MaxBytes, of the revisions within MaxRevisions
}

func (s *Setting) countRevisions(tx *state.Tx) (c revisionCounts) {
	for stored := range s.keys(tx) {
		c.revisions += len(stored)
		for i, r := range slices.Backward(stored) {
			newer := len(stored) - 1 - i
			if newer == len(c.keysAbove) {
				c.keysAbove = append(c.keysAbove, 0)
			}
			c.keysAbove[newer]++
			if newer < s.MaxRevisions && r.Class != held {
				c.bytes += r.Revision.Size()
			}
		}
	}
	return c
}
