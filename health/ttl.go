package health

import (
	"fmt"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
)

// startTTL starts the expiry timer of a TTL check.
func startTTL(s *Scheduler, e *entry) error {
	remaining := time.Duration(e.Definition.TTL)
	if e.Remaining > 0 {
		remaining = min(remaining, e.Remaining)
	}
	e.deadline = time.Now().Add(remaining)
	e.timer = time.AfterFunc(remaining, func() { s.expire(e) })
	return nil
}

// SetTTL reports a TTL check's status and output and restarts its TTL. It fails if id is not a TTL check. The caller must not hold
// a lock that the check's Report takes.
func (s *Scheduler) SetTTL(id, status, output string) error {
	s.mu.Lock()
	e := s.checks[id]
	s.mu.Unlock()
	if e == nil || e.Definition.Type() != catalog.TypeTTL {
		return fmt.Errorf("CheckID %q does not have associated TTL", id)
	}
	e.reportMu.Lock()
	defer e.reportMu.Unlock()
	ttl := time.Duration(e.Definition.TTL)
	e.deadline = time.Now().Add(ttl)
	s.reschedule(e, ttl)
	s.report(e, status, output)
	return nil
}

// expire marks a TTL check critical if its deadline has passed.
func (s *Scheduler) expire(e *entry) {
	if !s.track(e) {
		return
	}
	defer s.running.Done()
	e.reportMu.Lock()
	defer e.reportMu.Unlock()
	if time.Now().Before(e.deadline) { // SetTTL raced with the timer
		return
	}
	s.report(e, catalog.Critical, checkrule.ExpiredOutput(e.output))
}
