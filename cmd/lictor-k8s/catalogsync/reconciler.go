package catalogsync

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/retry"
)

// tick is how often an otherwise idle reconciler looks for retries that are due.
const tick = 200 * time.Millisecond

// leftovers is the key under which the removals of -take-over are planned. No Service can have this name.
var leftovers = key{Name: "(consul-k8s)"}

// A tracked is the reconciler's state for one Service.
type tracked struct {
	key     key
	desired desired
	plan    plan
	changed time.Time // of the last change in Kubernetes during this term
	// suspects has the classes in which a transaction failed because of this Service.
	suspects [classCount]*suspect
	denied   bool // ACLs do not allow writing its checks

	invalidEvent, refusedEvent reported
}

// A reconciler makes the catalog match the source during one term. One goroutine owns it.
type reconciler struct {
	*term
	catalog *catalogWatcher
	// settled is closed once every Service has been written or refused.
	settled     chan struct{}
	markSettled func()

	inventory *inventory
	written   map[string]uint64 // by instance ID: the number of its last transaction, until a listing includes that
	filtered  bool
	services  map[key]*tracked
	unowned   int
	throttle  throttle
	notices   *ratelimit.Throttle // of log messages about rate limits
}

func newReconciler(t *term, catalog *catalogWatcher) *reconciler {
	r := &reconciler{term: t, catalog: catalog, settled: make(chan struct{}), inventory: newInventory(&t.rules), written: map[string]uint64{},
		services: map[key]*tracked{}, notices: ratelimit.NewThrottle(time.Minute),
		throttle: throttle{maxBytes: maxTxnBytes, backoff: newBackoff(t.renewInterval())}}
	r.markSettled = sync.OnceFunc(func() { close(r.settled) })
	return r
}

// run returns when ctx ends or the term must end.
func (r *reconciler) run(ctx context.Context) error {
	// The cache may be behind that of the previous leader, whose newest instances would then be removed.
	r.source.refresh()
	for !r.source.current() {
		retry.Wait(ctx, r.source.wake, tick)
		if err := cmp.Or(ctx.Err(), r.checkOutage()); err != nil {
			return err
		}
	}
	var first listing
	select {
	case <-ctx.Done():
		return ctx.Err()
	case first = <-r.catalog.listings:
	}
	defer r.source.unsubscribe()
	for _, k := range r.source.subscribe() {
		r.track(k).desired = r.source.desired(k)
	}
	r.merge(first)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if err := r.checkOutage(); err != nil {
			return err
		}
		r.takeChanges()
		b := r.nextBatch()
		r.report()
		if b != nil {
			if err := r.commit(ctx, b); err != nil {
				return err
			}
			continue
		}
		if !r.throttle.paused(registration) {
			r.markSettled()
			r.planLeftovers()
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		case <-r.source.wake:
		case l := <-r.catalog.listings:
			r.merge(l)
		}
	}
	return ctx.Err()
}

func (r *reconciler) checkOutage() error {
	duration, err := r.source.outage()
	if duration > r.resignAfter() {
		return fmt.Errorf("no current data from the API server for %s: %w", r.resignAfter(), err)
	}
	return nil
}

// takeChanges plans for what has changed in the catalog or in Kubernetes, without blocking.
func (r *reconciler) takeChanges() {
	select {
	case l := <-r.catalog.listings:
		r.merge(l)
	default:
	}
	for _, k := range r.source.takeChanges() {
		s := r.track(k)
		s.desired, s.changed = r.source.desired(k), time.Now()
		r.replan(s)
		delete(r.services, leftovers) // its plan may remove an instance that this Service now adopts
	}
}

func (r *reconciler) track(k key) *tracked {
	if r.services[k] == nil {
		r.services[k] = &tracked{key: k}
	}
	return r.services[k]
}

func (r *reconciler) replan(s *tracked) {
	s.plan = planner{service: s.key, inventory: r.inventory, removeUnready: s.denied}.diff(s.desired)
	for c := range classCount {
		if len(s.plan[c]) == 0 {
			s.suspects[c] = nil
		}
	}
	if s.desired.service == nil && s.plan.empty() {
		delete(r.services, s.key)
	}
}

// merge replaces the inventory with a listing, except for what the listing cannot know: later writes, and instances that ACLs hide.
func (r *reconciler) merge(l listing) {
	for id, e := range r.inventory.all {
		if _, owned := r.inventory.owner(e); l.filtered && owned && l.inventory.all[id] == nil {
			hidden := *e
			hidden.hidden = true
			l.inventory.put(&hidden)
		}
	}
	maps.DeleteFunc(r.written, func(_ string, number uint64) bool { return number <= l.writes })
	for id := range r.written {
		l.inventory.remove(id)
		if e := r.inventory.all[id]; e != nil {
			l.inventory.put(e)
		}
		retry.Wake(r.catalog.changed)
	}
	if l.filtered && !r.filtered {
		r.log.Warn("ACLs hide instances on the node; the sync cannot update those", "node", r.node)
	}
	r.inventory, r.filtered = l.inventory, l.filtered
	for k := range r.inventory.owned {
		r.track(k)
	}
	for _, s := range r.services {
		r.replan(s)
	}
}

// planLeftovers counts the instances from consul-k8s that were not adopted, and plans their removal for -take-over. It spares those at
// the address of a target that could not be registered.
func (r *reconciler) planLeftovers() {
	count := 0
	for _, entries := range r.inventory.legacy {
		count += len(entries)
	}
	if count > 0 && count != r.unowned && !r.takeOver {
		r.log.Warn("instances from consul-k8s match no endpoint and are not updated; if no other cluster uses this node and tag, remove them with -take-over",
			"node", r.node, "instances", count)
	}
	r.unowned = count
	if count == 0 || !r.takeOver {
		return
	}
	spared := map[string]bool{}
	for _, s := range r.services {
		for _, t := range s.desired.targets {
			if s.desired.invalid != nil || t.portUnknown || !s.plan.empty() {
				spared[t.Address] = true
			}
		}
	}
	var removals []*change
	for k, entries := range r.inventory.legacy {
		for id := range entries {
			if !spared[k.address] {
				removals = append(removals, &change{service: leftovers, remove: id})
			}
		}
	}
	r.track(leftovers).plan[withdrawal] = removals
}

// report updates the metrics and the Events.
func (r *reconciler) report() {
	var instances, pending, failed int
	for _, s := range r.services {
		invalid, refused := "", s.refusal()
		if s.desired.invalid != nil {
			invalid = s.desired.invalid.Error()
		}
		r.events.report(&s.invalidEvent, s.desired.service, reasonInvalid, invalid)
		if refused != "" || s.plan.empty() {
			r.events.report(&s.refusedEvent, s.desired.service, reasonRefused, refused)
		}
		instances += len(r.inventory.owned[s.key])
		if !s.plan.empty() {
			pending++
		}
		if invalid != "" || refused != "" {
			failed++
		}
	}
	r.status.instances.Set(float64(instances))
	r.status.pending.Set(float64(pending))
	r.status.failed.Set(float64(failed))
	r.status.unowned.Set(float64(r.unowned))
	r.status.filtered.Set(oneIf(r.filtered))
}
