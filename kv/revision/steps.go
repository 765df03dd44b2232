package revision

import (
	"slices"

	"lictor/internal/state"
)

// stepShare is the reciprocal of the share of a large history that one step removes. Every Enable reads all revisions of its prefix,
// so smaller steps would multiply the work, and other writes would wait nearly as long.
const stepShare = 16

// Steps returns the settings to enable before s, in order, so that no single Enable removes many revisions. Their limits descend from
// the present ones to those of s. A step removes about batch revisions, or a sixteenth of the history if that is more. It cannot
// lower MaxRevisions by less than one, which may remove a revision of every key.
func (s *Setting) Steps(tx *state.Tx, batch int) (steps []Setting) {
	present := SettingFor(tx, s.Prefix)
	if present == nil || (s.MaxRevisions >= present.MaxRevisions && s.MaxBytes >= present.MaxBytes) {
		return nil
	}
	c := s.countRevisions(tx)
	if c.revisions <= batch {
		return nil
	}
	batch = max(batch, c.revisions/stepShare)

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
	stride := max(int64(batch)*revisionOverhead, c.bytes/stepShare)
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
