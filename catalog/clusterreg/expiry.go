package clusterreg

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/internal/expiry"
	"lictor/internal/state"
)

// This file holds the hooks of the deadline queue. Each check has one deadline there: the next time at which its timer may change.

// outageGrace is added to every TTL after an outage or a leader change, while agents and load balancers find the leader.
const outageGrace = 5 * time.Second

var errNoAgents = errors.New("no agent forwards heartbeats")

// Run expires TTL checks, deregisters their instances and writes deferred output until ctx is done. Only the leader calls it.
func (t *TTLs) Run(ctx context.Context) {
	t.reset(map[string]*timer{})
	defer t.reset(nil)
	t.queue.Run(ctx)
}

func (t *TTLs) reset(timers map[string]*timer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timers, t.sources, t.agents, t.membersRead = timers, sources{}, agents{log: t.Logger}, time.Time{}
}

// load implements expiry.Hooks.Load. It also finds the definitions that were removed, or replaced by a snapshot restore.
// It locks mu for one check at a time, so that heartbeats need not wait.
func (t *TTLs) load() {
	count := 0
	for d := range definitions.All(t.Log.DB().ReadUnwatched()) {
		if d.IsTTL() {
			t.loadCheck(key(d.CheckID))
			count++
		}
	}
	if count == t.Len() {
		return
	}
	t.mu.Lock()
	ids := slices.Collect(maps.Keys(t.timers))
	t.mu.Unlock()
	for _, id := range ids {
		t.loadCheck(id)
	}
}

func (t *TTLs) loadCheck(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.current(t.Log.DB().ReadUnwatched(), id)
}

// current returns a check's timer, or nil if the check has no TTL any more. It restarts a timer that is new, outdated, or was dropped
// from the queue after an outage. The caller holds mu, and must have begun tx under it.
func (t *TTLs) current(tx *state.Tx, id string) *timer {
	d, e := definitions.Get(tx, id), t.timers[id]
	if d == nil || !d.IsTTL() {
		t.remove(id)
		return nil
	}
	if e != nil && e.def == d && t.queue.Has(id) {
		return e
	}
	now := t.queue.Now()
	e = t.timerFor(d)
	e.register(d, now.Add(outageGrace))
	if row := catalog.FindCheck(tx, Node, id); e.from == nil && row != nil && row.Status != catalog.Critical {
		e.from = t.sources.add("") // an earlier leader got its heartbeats
	}
	t.schedule(e, now)
	return e
}

// confirm implements expiry.Hooks.Confirm. The time of all checks stops while no agent can forward a heartbeat.
func (t *TTLs) confirm(ctx context.Context) error {
	if err := expiry.Leadership(t.Log)(ctx); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.queue.Now()
	if time.Since(t.membersRead) >= memberInterval {
		t.membersRead = time.Now()
		t.agents.setMembers(t.Members(), now)
	}
	t.agents.update(now)
	if !t.agents.allSilent {
		t.agentsSeen = time.Now()
		return nil
	}
	if time.Since(t.agentsSeen) > lostAfter && t.warnings.Allow("no agents") {
		t.Logger.Warn("no agent with cluster_registration reaches the leader: TTL checks keep their status until one does")
	}
	return errNoAgents
}

// due implements expiry.Hooks.Due.
func (t *TTLs) due(i expiry.Item) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, _, ok := t.dueResult(i.Name)
	if e != nil && !ok {
		t.schedule(e, t.queue.Now())
	}
	return ok
}

// expire implements expiry.Hooks.Expire.
func (t *TTLs) expire(ctx context.Context, items []expiry.Item) error {
	// A leader that was just cut off still has its read lease. It must not log expiries, which could commit later.
	if _, err := t.Log.ReadBarrier(ctx, state.ReadOptions{Consistency: state.Consistent}); err != nil {
		return err
	}
	for batch := range slices.Chunk(items, catalog.MaxCheckResults) {
		writes := t.beginWrites(batch)
		if len(writes) == 0 {
			continue
		}
		applied, err := t.write(ctx, writes)
		if err != nil {
			if ctx.Err() == nil {
				t.Logger.Warn("failed to update the TTL checks of cluster registrations", "checks", len(writes), "error", err)
			}
			return err
		}
		for _, r := range applied {
			if r.Deregister {
				t.Logger.Info("deregistered service: check exceeded deregister_critical_service_after", "node", Node, "check", r.CheckID)
			}
		}
	}
	return nil
}

// beginWrites decides again what to write for each check, because a heartbeat may have arrived since it was found due.
func (t *TTLs) beginWrites(items []expiry.Item) []write {
	t.mu.Lock()
	defer t.mu.Unlock()
	var writes []write
	for _, i := range items {
		e, result, ok := t.dueResult(i.Name)
		if ok {
			if e.expired && !result.Deregister {
				t.expired.Inc()
			}
			writes = append(writes, e.beginWrite(result))
		}
		if e != nil {
			t.schedule(e, t.queue.Now())
		}
	}
	return writes
}

// dueResult brings a check's timer up to date, and returns the result to write if ok. The caller holds mu.
func (t *TTLs) dueResult(id string) (e *timer, result catalog.CheckResult, ok bool) {
	tx := t.Log.DB().ReadUnwatched()
	e = t.current(tx, id)
	row := catalog.FindCheck(tx, Node, id)
	if e == nil || row == nil || e.writing != nil {
		return e, result, false
	}
	now := t.queue.Now()
	t.checkDeadline(e, now)
	t.checkCountdown(e, now)
	output := e.output.Latest(row.Output)
	showsExpiry := row.Status == catalog.Critical && (t.DiscardOutput() || strings.HasPrefix(output, checkrule.ExpiredOutput("")))
	switch {
	case e.expired && !showsExpiry:
		return e, row.Result(catalog.Critical, checkrule.StoredOutput(checkrule.ExpiredOutput(output), t.DiscardOutput())), true
	case reached(t.deregisterAt(e), now) && row.Status == catalog.Critical:
		result = row.Result(row.Status, "")
		result.Deregister = true
		return e, result, true
	}
	return e, row.Result(row.Status, output), e.output.Due(now)
}
