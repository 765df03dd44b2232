package retry

import "time"

// A Tick makes the periodic checks of one agent wake it together, because a wake-up costs more than most checks. Their periods should
// be multiples of one another. Agents that start at different times stay apart. The zero value aligns nothing.
type Tick struct{ origin time.Time }

// NewTick returns a Tick that counts from now.
func NewTick() Tick { return Tick{time.Now()} }

// Next returns how long a check with this period should wait. That is never longer than the period, and at most a sixteenth shorter,
// because a check may also be a timeout. A new or delayed check therefore takes a few rounds to join the others.
func (t Tick) Next(period time.Duration) time.Duration {
	if t.origin.IsZero() || period <= 0 {
		return period
	}
	return period - min(time.Since(t.origin)%period, period/16)
}
