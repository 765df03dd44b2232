package health

import (
	"sync"
	"time"

	"lictor/catalog/checkrule"
)

// A reaper tracks how long a check has been critical, for deregister_critical_service_after.
type reaper struct {
	mu        sync.Mutex // guards the fields below; never held during a callback
	countdown checkrule.Countdown
	timer     *time.Timer
	stopped   bool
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
	if after := checkrule.DeregisterDelay(e.Definition.DeregisterCriticalServiceAfter, s.conf.DeregisterMin); after > 0 {
		r.timer = time.AfterFunc(after, func() { s.reap(e, after) })
	}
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

// due reports whether the check has been critical for at least after. The timer can race with a status change.
func (r *reaper) due(after time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.stopped && r.countdown.Due(after, time.Now())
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
		r.timer = nil
	}
}
