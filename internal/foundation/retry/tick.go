package retry

import "time"

// A Tick makes the periodic checks of one agent wake it together, because a wake-up costs more than most checks. Their periods should
// be multiples of one another. Agents that start at different times stay apart. The zero value aligns nothing.
type Tick struct{ origin time.Time }

// NewTick returns a Tick that counts from now.
func NewTick() Tick { return Tick{time.Now()} }

// Shifted returns a Tick that comes earlier by d. The zero Tick stays zero.
func (t Tick) Shifted(d time.Duration) Tick {
	if t.origin.IsZero() {
		return t
	}
	return Tick{t.origin.Add(-d)}
}

// First returns how long a check should wait to join the others at once. That is positive, and never longer than the period.
func (t Tick) First(period time.Duration) time.Duration {
	if t.origin.IsZero() || period <= 0 {
		return period
	}
	return period - time.Since(t.origin)%period
}

// Next returns how long a check with this period should wait. That is never longer than the period, and at most a sixteenth shorter,
// because a check may also be a timeout. A new or delayed check therefore takes a few rounds to join the others.
func (t Tick) Next(period time.Duration) time.Duration {
	return max(t.First(period), period-period/16)
}
