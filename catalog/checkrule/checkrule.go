// Package checkrule holds the rules for check results that agents, cluster registration and external checks share: when a
// critical check deregisters its instance, and which output is stored and when.
//
// The package reads no clock and holds no timers or locks. Callers pass the time, which may come from any clock.
package checkrule

import (
	"time"

	"lictor/catalog"
)

// MinDeregisterDelay is the shortest time for which a check must be critical before its instance is deregistered.
const MinDeregisterDelay = time.Second

// DeregisterDelay returns how long a check must be critical before its instance is deregistered, or 0 for never. after is the
// check's deregister_critical_service_after, and minimum is check_deregister_interval_min.
func DeregisterDelay(after catalog.Duration, minimum time.Duration) time.Duration {
	if after <= 0 {
		return 0
	}
	return max(time.Duration(after), minimum, MinDeregisterDelay)
}

// A Countdown tracks deregister_critical_service_after for one check. The zero value is not running.
//
// The first critical result or TTL expiry starts it, and any other result ends it. A check's initial or inherited status is not a
// result, so an instance is never deregistered before its check has failed.
type Countdown struct {
	since time.Time // the first of the current run of critical results, or zero
}

// Observe records a result, and reports whether that started the countdown. now must not be the zero time.
func (c *Countdown) Observe(status string, now time.Time) (started bool) {
	if status != catalog.Critical {
		c.Reset()
		return false
	}
	if c.Running() {
		return false
	}
	c.since = now
	return true
}

// Reset ends the countdown, so that the next critical result starts a full one. Call it whenever the check is registered, even
// with an unchanged definition: the application may have restarted.
func (c *Countdown) Reset() { c.since = time.Time{} }

// Running reports whether the last result was critical.
func (c Countdown) Running() bool { return !c.since.IsZero() }

// Deadline returns when the instance is to be deregistered, or the zero time for never. delay is the result of DeregisterDelay.
func (c Countdown) Deadline(delay time.Duration) time.Time {
	if delay <= 0 || !c.Running() {
		return time.Time{}
	}
	return c.since.Add(delay)
}

// Due reports whether the deadline has been reached.
func (c Countdown) Due(delay time.Duration, now time.Time) bool {
	return reached(c.Deadline(delay), now)
}

// reached reports whether a deadline is set and not after now.
func reached(deadline, now time.Time) bool { return !deadline.IsZero() && !deadline.After(now) }
