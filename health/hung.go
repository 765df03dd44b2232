package health

import (
	"context"
	"fmt"
	"time"

	"lictor/internal/foundation/sys/subprocess"
)

// hungPollTimeout limits the requests that find out whether a check's abandoned runs have ended.
const hungPollTimeout = time.Second

// hungRuns is the state of a check that has had a run that could not be ended.
type hungRuns struct {
	throttle subprocess.Throttle
	started  time.Time // of the latest run
	output   string    // of the latest abandoned run
}

// probe runs a check, unless its earlier runs are piling up. It then repeats the last failure, so that thresholds keep counting.
// The probe before a deregistration ignores the pause, because the service may have recovered.
func (s *Scheduler) probe(e *entry) result {
	if h := e.hung; h != nil {
		ctx, cancel := context.WithTimeout(e.ctx, hungPollTimeout)
		defer cancel()
		if err := h.throttle.Admit(ctx, e.reaper.needsProbe(h.started, s.deregisterDelay(e))); err != nil {
			return critical(fmt.Sprintf("%s\n%s", h.output, err))
		}
	}
	started := time.Now()
	r := e.prober.probe(e.ctx)
	if r.abandoned != nil {
		s.conf.Log.Warn("check timed out, and its run could not be ended", "check", e.ID, "service", e.ServiceID, "error", r.abandoned)
		if e.hung == nil {
			e.hung = new(hungRuns)
		}
		r.output += "\n\n" + r.abandoned.Error()
		e.hung.output = r.output
	}
	if h := e.hung; h != nil {
		h.started = started
		if err := h.throttle.Record(r.abandoned); err != nil {
			r.output += "\n" + err.Error()
		}
	}
	return r
}
