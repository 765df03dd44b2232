package checkrule

import (
	"time"

	"lictor/catalog"
)

// ExpiredOutput returns Consul's output for a TTL check that expired. last is the output of its last heartbeat.
func ExpiredOutput(last string) string {
	if last == "" {
		return "TTL expired"
	}
	return "TTL expired (last output before timeout follows): " + last
}

// OutputLimit returns the maximum size of a check's output in bytes. The check's own OutputMaxSize, if set, can only lower
// check_output_max_size. An agent's TTL checks are exempt.
func OutputLimit(configured, own int) int {
	if own > 0 {
		return min(configured, own)
	}
	return configured
}

// HeartbeatOutput cuts the output of a cluster registration's heartbeat to OutputLimit. Other check types limit their output while they read it.
func HeartbeatOutput(output string, configured, own int) string {
	return catalog.TruncateOutput(output, OutputLimit(configured, own))
}

// StoredOutput applies discard_check_output to the output of any result, including that of an expiry.
func StoredOutput(output string, discard bool) string {
	if discard {
		return ""
	}
	return output
}

// An Action says how a result reaches the catalog.
type Action uint8

const (
	// Skip means that the result is stored already.
	Skip Action = iota
	// Defer means that only the output changed, which may stay unwritten for check_update_interval.
	Defer
	// Write means that the result must be written now.
	Write
)

// ActionFor compares a result with the stored check. interval is check_update_interval; 0 defers nothing.
func ActionFor(stored *catalog.Check, status, output string, interval time.Duration) Action {
	switch {
	case status != stored.Status:
		return Write
	case output == stored.Output:
		return Skip
	case interval > 0:
		return Defer
	}
	return Write
}

// A Deferral holds a change of output that has not been written. The zero value holds none.
type Deferral struct {
	output string
	due    time.Time
}

// Observe returns ActionFor a result. A deferred output is due one interval after the first unwritten change; later changes
// replace the output without postponing it. Any other action clears the Deferral. Nothing is deferred while the catalog's check has
// no output.
func (d *Deferral) Observe(stored *catalog.Check, status, output string, interval time.Duration, now time.Time) Action {
	if stored.Output == "" {
		interval = 0
	}
	action := ActionFor(stored, status, output, interval)
	if action != Defer {
		d.Clear()
		return action
	}
	if !d.Pending() {
		d.due = now.Add(interval)
	}
	d.output = output
	return Defer
}

// Clear drops the deferred output. Call it when a result is written.
func (d *Deferral) Clear() { *d = Deferral{} }

// Pending reports whether an output is deferred.
func (d Deferral) Pending() bool { return !d.due.IsZero() }

// Deadline returns when the deferred output must be written, or the zero time if there is none.
func (d Deferral) Deadline() time.Time { return d.due }

// Due reports whether the deadline has been reached.
func (d Deferral) Due(now time.Time) bool { return reached(d.due, now) }

// Latest returns the deferred output, or stored if there is none.
func (d Deferral) Latest(stored string) string {
	if d.Pending() {
		return d.output
	}
	return stored
}
