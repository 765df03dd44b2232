package health

import (
	"sync"
	"time"

	"lictor/catalog/checkrule"
)

const (
	probeMargin    = 100 * time.Millisecond // a probe that starts closer to the deregistration deadline would miss it
	earlyProbeLead = time.Second            // how long before the deadline it runs instead
)

// A reaper tracks how long a check has been critical, for deregister_critical_service_after.
type reaper struct {
	mu        sync.Mutex // guards the fields below; never held during a callback
	countdown checkrule.Countdown
	timer     *time.Timer
	stopped   bool

	probing   bool // a probe is running
	succeeded bool // the latest probe was not critical, whatever the thresholds made of it
	overdue   bool // one of those has held back the timer, so the next failed probe deregisters
}

// updateReaper passes a result to the countdown, and keeps the deregistration timer in step with it.
func (s *Scheduler) updateReaper(e *entry, status string) {
	r := &e.reaper
	r.mu.Lock()
	defer r.mu.Unlock()
	started := r.countdown.Observe(status, time.Now())
	if !r.countdown.Running() {
		r.disarm()
	}
	if !started || r.stopped || e.ServiceID == "" || s.conf.Reap == nil {
		return
	}
	if after := s.deregisterDelay(e); after > 0 {
		r.timer = time.AfterFunc(after, func() { s.reap(e, after) })
	}
}

func (s *Scheduler) deregisterDelay(e *entry) time.Duration {
	return checkrule.DeregisterDelay(e.Definition.DeregisterCriticalServiceAfter, s.conf.DeregisterMin)
}

// startProbe suspends deregistration until endProbe.
func (r *reaper) startProbe() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.probing = true
}

// endProbe resumes deregistration if the probe has failed. The deadline does not move.
func (r *reaper) endProbe(succeeded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.probing, r.succeeded = false, succeeded
	if r.overdue && !succeeded {
		r.overdue = false
		r.timer.Reset(0)
	}
}

// beforeDeadline returns the time until the probe that follows last. That is next, unless the probe would then miss the
// deregistration deadline.
func (r *reaper) beforeDeadline(last Run, next, after time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer == nil {
		return next
	}
	early := r.earlyProbe(after)
	if left := time.Until(r.countdown.Deadline(after)); left <= 0 || next <= left-probeMargin || !last.Started.Before(early) {
		return next
	}
	return min(next, time.Until(early))
}

// earlyProbe returns the time of the last probe before the deadline. The caller holds mu.
func (r *reaper) earlyProbe(after time.Duration) time.Time {
	return r.countdown.Deadline(after).Add(-min(earlyProbeLead, after/2))
}

// needsProbe reports whether the early probe is due, if the latest probe started at last.
func (r *reaper) needsProbe(last time.Time, after time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	early := r.earlyProbe(after)
	return r.timer != nil && last.Before(early) && !time.Now().Before(early)
}

// ResetCountdown ends a check's deregister_critical_service_after, so that its next critical result starts a full one. An unknown ID
// is ignored.
func (s *Scheduler) ResetCountdown(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.checks[id]; e != nil {
		e.reaper.reset()
	}
}

// reap calls Config.Reap if the check is still critical, and schedules the next call.
func (s *Scheduler) reap(e *entry, after time.Duration) {
	if !s.track(e) {
		return
	}
	defer s.running.Done()
	if !e.reaper.due(after) {
		return
	}
	s.conf.Reap(e.ServiceID, e.ID)
	e.reaper.rearm(after)
}

// due reports whether the check has been critical for at least after, and is neither recovering nor being probed. The timer can
// race with a status change.
func (r *reaper) due(after time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer == nil || !r.countdown.Due(after, time.Now()) {
		return false
	}
	r.overdue = r.probing || r.succeeded
	return !r.overdue
}

func (r *reaper) rearm(after time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.timer != nil && !r.stopped {
		r.timer.Reset(after)
	}
}

func (r *reaper) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.countdown.Reset()
	r.disarm()
}

func (r *reaper) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
	r.disarm()
}

// disarm stops the timer. The caller holds mu.
func (r *reaper) disarm() {
	if r.timer != nil {
		r.timer.Stop()
		r.timer, r.overdue = nil, false
	}
}
