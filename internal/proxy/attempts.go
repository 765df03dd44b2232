package proxy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"lictor/internal/proxy/balance"
	"lictor/internal/proxy/forward"
)

// maxQuickAttempts is how many instances of a target a request tries, if they fail within one connect timeout in total.
const maxQuickAttempts = 32

// attempts chooses the instances for one request: from the first target that has a reachable one, and for a retry
// another one if there is any.
type attempts struct {
	handler  *outboundHTTP
	exchange *forward.Exchange
	route    *route
	node     string
	key      balance.Key

	target  *target
	current *balance.Instance
	answers uint64 // of the target's balancer, when the current attempt began
	tried   []*balance.Instance

	// Since the last retry.
	start       time.Time
	unreachable []*balance.Instance
	failures    []*forward.Limiter // one per attempt; a limiter identifies its target across snapshots
}

// Next implements forward.Instances.
func (a *attempts) Next(first bool) (*forward.Pool, error) {
	a.end()
	if first {
		a.start, a.unreachable, a.failures = time.Now(), nil, nil
	}
	for a.current == nil {
		t, includeEjected := a.chooseTarget()
		if t == nil {
			return nil, forward.Unavailable(a.noInstance())
		}
		record := &a.exchange.Record
		record.Service, record.Subset, record.Datacenter = t.Service, t.ServiceSubset, t.Datacenter
		waited, err := a.exchange.Admit(t.limiter)
		if err != nil {
			return nil, err
		}
		if !waited { // otherwise instances may have left meanwhile
			a.target, a.current = t, a.pick(t, includeEjected)
		}
	}
	a.answers = a.current.Begin()
	return a.target.pools[a.current.Address], nil
}

// chooseTarget does not fail over past a target that is loading, or that may be denying the requests.
func (a *attempts) chooseTarget() (_ *target, includeEjected bool) {
	if r := a.handler.proxy.current.Load().upstreams[a.handler.listener.addr]; r != nil && r.loaded(a.node) {
		a.route = r
	}
	for _, includeEjected := range []bool{false, true} {
		for _, t := range a.route.targets[a.node] {
			if t.err == nil && !a.exhausted(t) && t.balancer.CanPick(a.unreachable, includeEjected) {
				return t, includeEjected
			}
			if errors.Is(t.err, errLoading) || t.balancer.MayDeny() {
				break
			}
		}
	}
	return nil, false
}

func (a *attempts) exhausted(t *target) bool {
	failures := 0
	for _, limiter := range a.failures {
		if limiter == t.limiter {
			failures++
		}
	}
	return failures >= maxQuickAttempts || (failures >= attemptsPerTarget && time.Since(a.start) >= a.route.Config.connectTimeout(t))
}

func (a *attempts) pick(t *target, includeEjected bool) *balance.Instance {
	if instance := t.balancer.Pick(a.key, a.tried, includeEjected); instance != nil || slices.Equal(a.tried, a.unreachable) {
		return instance
	}
	return t.balancer.Pick(a.key, a.unreachable, includeEjected)
}

func (a *attempts) noInstance() error {
	var errs []error
	for _, t := range a.route.targets[a.node] {
		errs = append(errs, t.describe(cmp.Or(t.err, errors.New("no instance is reachable"))))
	}
	return errors.Join(errs...)
}

// Report implements forward.Instances.
func (a *attempts) Report(verdict forward.Verdict) {
	instance, ejected := a.current, false
	switch verdict {
	case forward.Inconclusive:
	case forward.Abandoned:
		ejected = instance.Silent(a.answers) && instance.Report(true)
	default:
		instance.SetMayDeny(verdict == forward.MaybeDenied)
		ejected = instance.Report(verdict >= forward.Failed)
	}
	if ejected {
		a.handler.proxy.Log.Warn("ejected an instance after consecutive failures", "upstream", a.exchange.Record.Upstream, "address", instance.Address)
	}
	if a.exchange.Responded() {
		return
	}
	a.tried, a.failures = append(a.tried, instance), append(a.failures, a.target.limiter)
	if verdict != forward.AppUnreachable || len(a.target.behind) < 2 { // a gateway can choose another instance
		a.unreachable = append(a.unreachable, instance)
	}
}

func (a *attempts) end() {
	if a.current != nil {
		a.current.End()
		a.current = nil
	}
}

func (t *target) describe(err error) error {
	return fmt.Errorf("%s in %s: %w", t.Service, cmp.Or(t.Peer, t.Datacenter), err)
}
