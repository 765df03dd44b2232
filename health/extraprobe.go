package health

import (
	"context"
	"math/rand/v2"
	"time"

	"lictor/catalog"
)

// Limits of the extra probe of a new check.
const (
	extraProbeWithin = time.Second     // it is due at a random time within this
	maxExtraProbes   = 64              // running at once, in addition to Config.MaxConcurrent
	extraProbeWait   = 5 * time.Second // for one of those slots; it is then skipped
)

// startExtraProbe starts the goroutine of Check.ExtraProbe, if the check qualifies. The first regular run or the check's removal
// stops it. The caller holds mu.
func (s *Scheduler) startExtraProbe(e *entry) {
	if !e.ExtraProbe || e.Status != catalog.Critical || e.Definition.SuccessBeforePassing > 1 {
		return
	}
	ctx, cancel := context.WithCancel(e.ctx)
	e.cancelExtra = cancel
	s.running.Go(func() {
		defer cancel()
		r := s.extraProbe(ctx, e.prober)
		if r.status != catalog.Passing {
			return
		}
		e.reportMu.Lock()
		defer e.reportMu.Unlock()
		if ctx.Err() == nil { // a regular run cancels ctx before it probes, so this never replaces its result
			s.report(e, r.status, e.redact(r.output))
		}
	})
}

// extraProbe waits for its time and for a slot, and calls p. The result has no status if the probe was skipped.
func (s *Scheduler) extraProbe(ctx context.Context, p prober) result {
	select {
	case <-time.After(rand.N(extraProbeWithin)):
	case <-ctx.Done():
		return result{}
	}
	select {
	case s.extraSlots <- struct{}{}:
		defer func() { <-s.extraSlots }()
		return p.probe(ctx)
	case <-time.After(extraProbeWait):
	case <-ctx.Done():
	}
	return result{}
}
