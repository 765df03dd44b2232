package external

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"lictor/catalog"
	"lictor/catalog/checkrule"
	"lictor/catalog/clusterreg"
	"lictor/internal/state"
)

// countdowns restarts deregister_critical_service_after when a check is registered again.
//
// A repeated registration changes no row, so the server that runs the check cannot see it. The leader does, and rejects a
// deregistration until the check's delay has passed since. A new leader counts from its election.
type countdowns struct {
	minimum time.Duration // check_deregister_interval_min
	// order is held shared by registrations and exclusively by deregistrations, across their Raft writes. Without it, a
	// deregistration that was already accepted could remove an instance just after it registered.
	order *semaphore.Weighted

	mu        sync.Mutex           // guards notBefore
	notBefore map[string]time.Time // by checkKey; prune limits it to existing checks
}

// exclusive is the weight that takes all of countdowns.order.
const exclusive = math.MaxInt64

func newCountdowns(minimum time.Duration) *countdowns {
	return &countdowns{minimum: minimum, order: semaphore.NewWeighted(exclusive), notBefore: map[string]time.Time{}}
}

// restart makes the checks' instances stay for at least their delay.
func (c *countdowns) restart(checks []check) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for _, check := range checks {
		if delay := checkrule.DeregisterDelay(check.target.DeregisterCriticalServiceAfter, c.minimum); delay > 0 {
			c.notBefore[checkKey(check.node, check.id)] = now.Add(delay)
		}
	}
}

// tooEarly reports whether a result is a deregistration that must wait.
func (c *countdowns) tooEarly(r catalog.CheckResult) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return r.Deregister && time.Now().Before(c.notBefore[checkKey(r.Node, r.CheckID)])
}

// prune removes the entries that have passed, and those of removed checks.
func (c *countdowns) prune(db *state.DB) {
	c.mu.Lock()
	defer c.mu.Unlock()
	tx, now := db.ReadUnwatched(), time.Now() // under mu, so that tx has the check of every entry
	maps.DeleteFunc(c.notBefore, func(key string, at time.Time) bool {
		node, id := splitKey(key)
		return at.Before(now) || catalog.FindCheck(tx, node, id) == nil
	})
}

func (c *countdowns) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.notBefore = map[string]time.Time{}
}

// ObserveRegistrations returns the log through which the catalog and cluster registration must write, so that registering a
// network check again restarts its deregister_critical_service_after.
func (c *Coordinator) ObserveRegistrations() state.Log { return registrationLog{c.Log, c.countdowns} }

type registrationLog struct {
	state.Log
	countdowns *countdowns
}

// Apply implements state.Log.
func (l registrationLog) Apply(ctx context.Context, cmd state.Command) (any, error) {
	checks := checksWithCountdown(cmd)
	if len(checks) == 0 {
		return l.Log.Apply(ctx, cmd)
	}
	if err := l.countdowns.order.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer l.countdowns.order.Release(1)
	result, err := l.Log.Apply(ctx, cmd)
	if err == nil {
		l.countdowns.restart(checks)
	}
	return result, err
}

// checksWithCountdown returns the network checks with deregister_critical_service_after that a command registers.
func checksWithCountdown(cmd state.Command) []check {
	var checks []check
	add := func(node, id string, target *catalog.CheckTarget) {
		if target.DeregisterCriticalServiceAfter > 0 && target.IsNetworkCheck() {
			checks = append(checks, check{node: node, id: id, target: target})
		}
	}
	switch r := cmd.(type) {
	case *catalog.Register:
		for _, c := range r.Checks {
			add(r.Node, c.CheckID, &c.Definition)
		}
	case *clusterreg.Register:
		for n := range r.Checks {
			add(clusterreg.Node, r.Checks[n].Row.CheckID, &r.Checks[n].Definition.Target)
		}
	}
	return checks
}

// apply writes results, except deregistrations that are too early. It returns those that took effect.
func (c *countdowns) apply(ctx context.Context, log state.Log, results []catalog.CheckResult) ([]catalog.CheckResult, error) {
	if slices.ContainsFunc(results, func(r catalog.CheckResult) bool { return r.Deregister }) {
		if err := c.order.Acquire(ctx, exclusive); err != nil {
			return nil, err
		}
		defer c.order.Release(exclusive)
		results = slices.DeleteFunc(results, c.tooEarly)
	}
	if len(results) == 0 {
		return nil, nil
	}
	reply, err := log.Apply(ctx, &catalog.UpdateChecks{Results: results})
	applied, _ := reply.([]catalog.CheckResult)
	return applied, err
}
