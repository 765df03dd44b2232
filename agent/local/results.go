package local

import (
	"math/rand/v2"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/internal/foundation/retry"
)

// handleResult records a result from the runner, unless the check has been replaced, restarted or removed.
func (s *inventory) handleResult(c *check, generation uint64, status, output string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table.check(c.row.CheckID) == c && c.generation == generation {
		if c.resumed.pending {
			c.resumed = resumption{}
			retry.Wake(s.checkpointDue)
		}
		if c.rejected && (!c.hasResult || (status == catalog.Critical && !c.failed)) {
			s.markCheckDirty(c) // unlike the initial status, a result does not depend on the check's token
		}
		c.hasResult, c.failed = true, status == catalog.Critical
		if c.row.Type == catalog.TypeTTL {
			c.expires = time.Now().Add(time.Duration(c.def.TTL))
		}
		s.setCheckState(c, status, output)
	}
}

// handleOutput records the output of a check that cannot run. It is no result, so it confirms neither an initial nor a retained status.
func (s *inventory) handleOutput(c *check, generation uint64, output string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.table.check(c.row.CheckID) == c && c.generation == generation {
		s.setCheckState(c, c.row.Status, output)
	}
}

// setCheckState updates a check and schedules its sync: immediately if the status changed, deferred if only the output did. The
// first output is not deferred. The caller holds mu.
func (s *inventory) setCheckState(c *check, status, output string) {
	output = checkrule.StoredOutput(output, s.settings.DiscardCheckOutput)
	interval := s.settings.CheckUpdateInterval
	if output != "" && !c.hadOutput {
		c.hadOutput, interval = true, 0
	}
	action := checkrule.ActionFor(c.row, status, output, interval)
	if action == checkrule.Skip {
		return
	}
	if status != c.row.Status {
		retry.Wake(s.checkpointDue)
	}
	row := *c.row
	row.Status, row.Output = status, output
	c.row = &row
	if action == checkrule.Defer {
		s.deferOutput(c)
	} else {
		stopTimer(&c.outputTimer)
		s.markCheckDirty(c)
	}
	s.table.checkChanged(c)
}

func (s *inventory) markCheckDirty(c *check) {
	s.table.markDirty(key{checkKind, c.row.CheckID}, &c.entry)
	retry.Wake(s.wake)
}

// deferOutput schedules the sync of an output change after a jittered CheckUpdateInterval.
func (s *inventory) deferOutput(c *check) {
	if _, dirty := s.table.dirty[key{checkKind, c.row.CheckID}]; dirty || c.outputTimer != nil {
		return // a sync is already pending
	}
	d := s.settings.CheckUpdateInterval
	c.outputTimer = time.AfterFunc(d/2+rand.N(d), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if c.outputTimer != nil && s.table.check(c.row.CheckID) == c {
			c.outputTimer = nil
			s.markCheckDirty(c)
		}
	})
}

// applySettings replaces the settings, and clears existing output if DiscardCheckOutput is set.
func (s *inventory) applySettings(settings Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settings = settings
	for _, c := range s.table.checks {
		if settings.DiscardCheckOutput && !c.deleted && c.row.Output != "" {
			s.setCheckState(c, c.row.Status, "")
		}
	}
}
