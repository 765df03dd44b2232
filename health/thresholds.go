package health

import "lictor/catalog"

// Thresholds are the numbers of consecutive results needed to change a check's status. 0 and 1 both mean the first result.
type Thresholds struct {
	SuccessBeforePassing   int // passing or warning results before either becomes the status
	FailuresBeforeWarning  int // critical results before the status becomes warning; 0 means FailuresBeforeCritical
	FailuresBeforeCritical int // critical results before the status becomes critical
}

// A StatusHandler applies Thresholds to a check's results. The zero value reports every result unchanged.
type StatusHandler struct {
	Thresholds
	successes, failures int
}

// thresholds returns the thresholds of a definition.
func thresholds(d *catalog.CheckDefinition) Thresholds {
	return Thresholds{
		SuccessBeforePassing:   d.SuccessBeforePassing,
		FailuresBeforeWarning:  d.FailuresBeforeWarning,
		FailuresBeforeCritical: d.FailuresBeforeCritical,
	}
}

// Next returns the status to report for a result, given the current status. If ok is false, nothing is reported. The failure
// thresholds only delay a change for the worse: a failure never lifts a critical check to warning.
func (h *StatusHandler) Next(current, result string) (status string, ok bool) {
	if result == catalog.Critical {
		return h.failure(current)
	}
	h.failures = 0
	h.successes++
	return result, h.successes >= h.SuccessBeforePassing
}

func (h *StatusHandler) failure(current string) (status string, ok bool) {
	h.successes = 0
	h.failures++
	warn := h.FailuresBeforeWarning
	if warn == 0 {
		warn = h.FailuresBeforeCritical
	}
	switch {
	case current == catalog.Critical, h.failures >= h.FailuresBeforeCritical:
		return catalog.Critical, true
	case h.failures >= warn:
		return catalog.Warning, true
	}
	return "", false
}
