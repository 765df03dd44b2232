package coordinate

import (
	"math"
	"time"
)

// UpdateRate limits how often agents send coordinate updates.
type UpdateRate struct {
	Rate float64       // updates per second for the whole cluster; 0 or less means unlimited
	Min  time.Duration // minimum interval between one agent's updates
}

// Interval returns the time between one agent's updates in a cluster of this size. Callers add up to 100% of jitter, so that agents
// do not send at the same time.
func (r UpdateRate) Interval(members int) time.Duration {
	if !(r.Rate > 0) { // also true for NaN
		return r.Min
	}
	seconds := float64(members) / r.Rate
	if seconds >= float64(math.MaxInt64)/float64(time.Second) {
		return math.MaxInt64
	}
	return max(r.Min, time.Duration(seconds*float64(time.Second)))
}
