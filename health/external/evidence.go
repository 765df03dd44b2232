package external

import (
	"errors"
	"maps"
	"slices"
	"time"

	"lictor/catalog"
	"lictor/health"
)

// admit implements health.Check.Admit. It withholds the two kinds of failure that say nothing about the target:
//
//   - The allow list refused the connection. The check then goes to another server.
//   - There was no response, which also happens when this server is frozen or cut off for a moment. The first such failure only
//     makes the check a suspect. The Runner then verifies that this server reaches the cluster, and calls retry. Failures of runs
//     that start after that count.
func (s *checkSet) admit(key string, c *runningCheck, run health.Run) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.checks[key] != c {
		return false
	}
	if errors.Is(run.Err, errNotAllowed) {
		s.refused[key] = hash(key)
		s.record(key, c, catalog.Critical, run.Err.Error())
		c.deregister, c.verified = false, time.Time{}
		return false
	}
	if _, wasRefused := s.refused[key]; wasRefused {
		delete(s.refused, key)
		delete(s.pending, key)
		c.status = ""
	}
	if run.Succeeded { // below success_before_passing, record does not see this result
		c.deregister = false
	}
	switch {
	case run.Err == nil:
		delete(s.suspects, key)
		c.verified = time.Time{}
		return true
	case c.status == catalog.Critical:
		return true
	case c.verified.IsZero():
		if s.suspects[key].IsZero() {
			s.suspects[key] = time.Now()
		}
		return false
	}
	return !run.Started.Before(c.verified)
}

// retry runs suspects again. This server must have reached the cluster since they were collected.
func (s *checkSet) retry(suspects map[string]time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, since := range suspects {
		if s.suspects[key].Equal(since) { // otherwise it has responded, and perhaps failed again
			delete(s.suspects, key)
			s.checks[key].verified = time.Now()
			s.scheduler.RunNow(key)
		}
	}
}

// refusals returns the value of Lease.Refused. The caller holds mu.
func (s *checkSet) refusals() []uint64 { return slices.Sorted(maps.Values(s.refused)) }
