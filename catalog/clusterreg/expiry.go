package clusterreg

import (
	"context"
	"time"

	"lictor/catalog"
	"lictor/internal/retry"
	"lictor/internal/state"
)

const (
	// scanInterval is how often the leader looks for deadlines that have passed.
	scanInterval = 250 * time.Millisecond
	// outageThreshold is the longest time between two confirmations of leadership that is not an outage.
	outageThreshold = time.Second
	// outageGrace is added to every TTL after an outage or a leader change, while agents and load balancers find the leader.
	outageGrace = 5 * time.Second
	// recheckInterval is how often an expired check is compared with the catalog again.
	recheckInterval = 5 * time.Second
)

// Run expires TTL checks, deregisters their instances and writes deferred output until ctx is done. Only the leader calls it.
//
// A check must never expire because the cluster could not receive its heartbeats. Run therefore confirms its leadership before
// each scan, and restarts all TTLs if two confirmations lie more than outageThreshold apart. That covers a lost quorum and a
// paused process. A new leader restarts all TTLs too.
func (t *TTLs) Run(ctx context.Context) {
	t.setTimers(map[string]*timer{})
	defer t.setTimers(nil)
	var confirmed time.Time // zero at first, which counts as an outage
	var loaded uint64       // index of the definitions that the timers reflect
	for retry.Sleep(ctx, scanInterval) == nil {
		tx := t.Log.DB().Read()
		if index := WatchDefinitions(tx); index != loaded {
			loaded = index
			t.load()
		}
		if t.Len() == 0 {
			_ = tx.Watch().Wait(ctx) // the loop's condition handles ctx
			confirmed = time.Now()
			continue
		}
		now := time.Now()
		if t.confirmLeadership(ctx, now) != nil {
			continue
		}
		if time.Since(confirmed) > outageThreshold {
			t.extendAll()
		}
		confirmed = time.Now()
		t.writeDue(ctx, now)
	}
}

func (t *TTLs) setTimers(timers map[string]*timer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timers = timers
}

// load gives each TTL definition a timer and drops all other timers. The definitions can also change by a snapshot restore.
func (t *TTLs) load() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	current := make(map[string]*timer, len(t.timers))
	for d := range definitions.All(t.Log.DB().Read().Unwatched()) {
		if !d.IsTTL() {
			continue
		}
		e := t.timers[key(d.CheckID)]
		if e == nil || e.def != d {
			e = t.renew(d, now.Add(outageGrace))
			e.criticalSince = time.Time{}
		}
		current[key(d.CheckID)] = e
	}
	t.timers = current
}

// confirmLeadership uses the read lease, or asks a quorum if a write is due.
func (t *TTLs) confirmLeadership(ctx context.Context, now time.Time) error {
	var opts state.ReadOptions
	if len(t.due(now)) > 0 {
		opts.Consistency = state.Consistent
	}
	_, err := t.Log.ReadBarrier(ctx, opts)
	return err
}

// extendAll restarts every TTL and deregistration delay after an outage.
func (t *TTLs) extendAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	from := time.Now().Add(outageGrace)
	for _, e := range t.timers {
		t.renew(e.def, from)
		if !e.criticalSince.IsZero() {
			e.criticalSince = from
		}
	}
}

// due returns the timers that may need a write.
func (t *TTLs) due(now time.Time) []*timer {
	t.mu.Lock()
	defer t.mu.Unlock()
	var due []*timer
	for _, e := range t.timers {
		if passed(e.deadline, now) || passed(e.outputDue, now) || passed(t.deregisterAt(e), now) {
			due = append(due, e)
		}
	}
	return due
}

// passed reports whether a time is set and not after now.
func passed(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

// deregisterAt returns when the check's instance is to be deregistered, or zero.
func (t *TTLs) deregisterAt(e *timer) time.Time {
	after := time.Duration(e.def.Target.DeregisterCriticalServiceAfter)
	if after <= 0 || e.criticalSince.IsZero() {
		return time.Time{}
	}
	return e.criticalSince.Add(max(after, t.DeregisterMin))
}

// writeDue writes what was due at now. It stops after scanInterval, so that a long backlog is not taken for an outage.
func (t *TTLs) writeDue(ctx context.Context, now time.Time) {
	start := time.Now()
	for due := t.due(now); len(due) > 0 && time.Since(start) < scanInterval; {
		batch := due[:min(len(due), catalog.MaxCheckResults)]
		due = due[len(batch):]
		writes := t.beginWrites(batch, now)
		if len(writes) == 0 {
			continue
		}
		applied, err := t.write(ctx, writes)
		if err != nil {
			if ctx.Err() == nil {
				t.Logger.Warn("failed to update the TTL checks of cluster registrations", "checks", len(writes), "error", err)
			}
			return
		}
		for _, r := range applied {
			if r.Deregister {
				t.Logger.Info("deregistered service: check exceeded deregister_critical_service_after", "node", Node, "check", r.CheckID)
			}
		}
	}
}

// beginWrites decides what to write for each timer. A heartbeat may have arrived since the timer was found due.
func (t *TTLs) beginWrites(timers []*timer, now time.Time) []write {
	t.mu.Lock()
	defer t.mu.Unlock()
	tx := t.Log.DB().Read().Unwatched()
	var writes []write
	for _, e := range timers {
		row := catalog.FindCheck(tx, Node, e.def.CheckID)
		if row == nil || e.writing != nil || definitions.Get(tx, key(e.def.CheckID)) != e.def {
			continue
		}
		if r, ok := t.dueResult(e, row, now); ok {
			writes = append(writes, e.beginWrite(r))
		}
	}
	return writes
}

// dueResult advances a timer to now and returns the result to write, if any. The caller holds mu.
func (t *TTLs) dueResult(e *timer, row *catalog.Check, now time.Time) (r catalog.CheckResult, ok bool) {
	output := row.Output
	if !e.outputDue.IsZero() {
		output = e.output
	}
	if passed(e.deadline, now) {
		e.deadline = now.Add(recheckInterval) // in case this write fails or the row is overwritten
		if e.criticalSince.IsZero() {
			e.criticalSince = now
		}
		if row.Status != catalog.Critical {
			t.expired.Inc()
			return row.Result(catalog.Critical, expiredOutput(output)), true
		}
	}
	if passed(t.deregisterAt(e), now) && row.Status == catalog.Critical {
		r = row.Result(row.Status, "")
		r.Deregister = true
		return r, true
	}
	return row.Result(row.Status, output), passed(e.outputDue, now)
}

// expiredOutput returns the same text as an agent.
func expiredOutput(last string) string {
	if last == "" {
		return "TTL expired"
	}
	return "TTL expired (last output before timeout follows): " + last
}
