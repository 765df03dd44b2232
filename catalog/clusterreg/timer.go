package clusterreg

import (
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/internal/expiry"
)

const (
	// recheckInterval is how often a critical check is compared with the catalog and with the state of the agents.
	recheckInterval = 5 * time.Second
	// waitInterval is how often a check that waits for an overdue agent, or for a write, is looked at again.
	waitInterval = 250 * time.Millisecond
	// maxExtensions is how often the loss of an agent extends a TTL between two heartbeats. Without a limit, an agent that keeps
	// crashing would keep dead instances passing.
	maxExtensions = 2
)

// A timer is the state of one TTL check. Its times are those of the queue's clock.
type timer struct {
	def        *Definition
	via        *agent    // forwarded the last heartbeat; nil if unknown
	from       *source   // sent the last heartbeat; nil if there was none
	deadline   time.Time // when the TTL passes, or passed
	extensions uint8     // of the deadline since the last heartbeat
	expired    bool

	countdown checkrule.Countdown
	keepUntil time.Time // the instance is not deregistered before this time, because its heartbeats could not arrive
	output    checkrule.Deferral
	// writing is set while a write for the check is in flight, and closed after it. Without it, a heartbeat could find the check
	// passing and write nothing just before an expiry commits.
	writing chan struct{}
	// unsettled means that a write may still commit although it has returned. The next heartbeat is then written after it.
	unsettled bool
}

func (e *timer) ttl() time.Duration { return time.Duration(e.def.Target.TTL) }

// renew restarts the TTL.
func (e *timer) renew(from time.Time) {
	e.deadline, e.extensions, e.expired, e.keepUntil = from.Add(e.ttl()), 0, false, time.Time{}
}

// register restarts the TTL and ends the deregistration countdown.
func (e *timer) register(d *Definition, from time.Time) {
	if e.def != d {
		e.output.Clear()
	}
	e.def = d
	e.renew(from)
	e.countdown.Reset()
}

// checkDeadline expires a check whose TTL has passed, unless an agent may have lost or delayed its heartbeat. Like the functions
// below, it needs mu.
func (t *TTLs) checkDeadline(e *timer, now time.Time) {
	if e.expired || !reached(e.deadline, now) {
		return
	}
	if e.extensions < maxExtensions {
		if next := t.agents.lostUntil(e.via).Add(e.ttl()); next.After(now) { // the heartbeat after a lost one comes within a TTL
			e.deadline = next
			e.extensions++
			return
		}
		if t.agents.overdue && now.Sub(e.deadline) < lostAfter {
			return
		}
	}
	e.expired = true
	e.countdown.Observe(catalog.Critical, now)
}

// checkCountdown postpones a deregistration while the instance may be unable to send heartbeats, and for one TTL after that.
// An expiry is undone by the next heartbeat, but a deregistration is not, so it needs more evidence.
func (t *TTLs) checkCountdown(e *timer, now time.Time) {
	at := t.deregisterAt(e)
	if at.IsZero() {
		return
	}
	// Silence since the expiry is enough to postpone the deregistration when that is due. Earlier, it must have lasted a TTL.
	quietSince := e.deadline
	if !reached(at, now) && now.Add(-e.ttl()).Before(quietSince) {
		quietSince = now.Add(-e.ttl())
	}
	silent := e.expired && now.Sub(e.deadline) < maxSilence && t.sources.silentSince(e.from, quietSince)
	if t.agents.reachable(e.via) && !silent {
		return
	}
	e.keepUntil = now.Add(recheckInterval + outageGrace + e.ttl())
	if t.warnings.Allow("postponed") {
		t.Logger.Warn("postponed the deregistration of critical services, because their agents or their load balancer may be down",
			"check", e.def.CheckID)
	}
}

// deregisterAt returns when the check's instance is to be deregistered, or zero.
func (t *TTLs) deregisterAt(e *timer) time.Time {
	at := e.countdown.Deadline(checkrule.DeregisterDelay(e.def.Target.DeregisterCriticalServiceAfter, t.DeregisterMin))
	if at.IsZero() {
		return at
	}
	return latest(at, e.keepUntil)
}

// schedule gives the queue the next time at which a timer may change.
func (t *TTLs) schedule(e *timer, now time.Time) {
	until := func(at time.Time) time.Duration {
		if reached(at, now) {
			return waitInterval
		}
		return at.Sub(now)
	}
	left := until(e.deadline)
	if e.expired {
		left = recheckInterval // in case the write failed, or the row is overwritten
	}
	if at := t.deregisterAt(e); !at.IsZero() {
		left = min(left, recheckInterval, until(at))
	}
	if e.output.Pending() {
		left = min(left, until(e.output.Deadline()))
	}
	t.queue.Set(expiry.Item{Name: key(e.def.CheckID)}, left)
}

// reached reports whether a time is set and not after now.
func reached(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

// hasExpired reports whether a check's TTL ran out although its agents could forward heartbeats. It locks mu.
func (t *TTLs) hasExpired(checkID string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.timers[key(checkID)]
	if e == nil || !e.expired || !t.agents.reachable(e.via) || e.keepUntil.After(t.queue.Now()) {
		return false
	}
	return !t.agents.lostUntil(e.via).After(e.deadline)
}
