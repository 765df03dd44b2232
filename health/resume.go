package health

import (
	"math/rand/v2"
	"time"
)

// aliasGrace is how long an alias check with a retained status ignores lookup errors, while the agent finds its servers.
const aliasGrace = 20 * time.Second

// Resume describes how a check continues after an agent restart, or a change of its target. The zero value describes a new check.
type Resume struct {
	// Within limits the time until the first run. One later run comes early, which spreads the checks over their intervals again.
	Within time.Duration
	// WasHealthy waives SuccessBeforePassing until the first failure.
	WasHealthy bool
	// Retained means that Check.Status is the status from before the restart.
	Retained bool
}

// firstDelay returns a random time until the first run, which is less than limit.
func (r Resume) firstDelay(limit time.Duration) time.Duration {
	if r.Within <= 0 {
		return rand.N(limit)
	}
	limit = min(limit, r.Within)
	earliest := limit / 5 // the check may depend on the agent, which has yet to find its servers
	return earliest + rand.N(limit-earliest)
}

// nextDelay returns the time until the run that follows a result. It never shortens the interval while a threshold is counting.
// The caller holds e.reportMu.
func (e *entry) nextDelay(result string) time.Duration {
	d := interval(e.Definition)
	if e.spread || e.Resume.Within <= 0 || d <= e.Resume.Within || result != e.status {
		return d
	}
	e.spread = true
	return max(MinInterval, rand.N(d))
}
