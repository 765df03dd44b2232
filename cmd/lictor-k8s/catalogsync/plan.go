package catalogsync

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A class orders changes by urgency. A transaction has changes of one class, because rate quotas admit a transaction that only
// takes instances out of service.
type class int

const (
	withdrawal   class = iota // an instance becomes critical or is removed
	recovery                  // an instance becomes passing
	registration              // an instance is created, updated or adopted
	classCount
)

// A change is a group of operations that must commit together.
type change struct {
	service      key
	id           string    // the instance that put and status apply to
	put          *instance // its new definition, or nil
	status       string    // the new status of its readiness check, or ""
	removeChecks []string
	remove       string // an instance to deregister, or ""
}

// A plan lists the changes for one Service.
type plan [classCount][]*change

func (p *plan) empty() bool { return len(p[withdrawal])+len(p[recovery])+len(p[registration]) == 0 }

// A planner compares the desired instances of one Service with the inventory.
type planner struct {
	service   key
	inventory *inventory
	// removeUnready deregisters instances instead of making them critical. That needs write access only to the node.
	removeUnready bool

	plan      plan
	creations []*change
}

// diff returns the changes that make the catalog match d. It modifies neither d nor the inventory.
func (p planner) diff(d desired) plan {
	owned := sortedEntries(p.inventory.owned[p.service])
	matches, unmatched := match(d.targets, owned)
	if d.invalid != nil && len(owned) > 0 && len(unmatched) == len(owned) {
		// The last instance holds the only valid definition, so it stays, as critical, until a new pod has a copy.
		p.update(unmatched[0], target{instance: unmatched[0].instance})
		unmatched = unmatched[1:]
	}
	for _, e := range unmatched {
		p.add(withdrawal, change{remove: e.ID})
	}
	legacy := p.matchInvalid(d)
	for i, t := range d.targets {
		e := matches[i]
		switch {
		case legacy[i] != nil && (e == nil || e.Port == legacy[i].Port):
			p.adopt(legacy[i], p.claim(legacy[i], t.ready), e)
		case (d.invalid != nil || t.portUnknown) && e != nil:
			p.update(e, target{instance: e.instance, ready: t.ready})
		case d.invalid != nil && len(owned) > 0:
			p.create(copyFor(t, owned[0]))
		case d.invalid != nil || t.portUnknown:
		case len(p.inventory.legacy[t.legacyKey()]) > 0:
			p.adopt(sortedEntries(p.inventory.legacy[t.legacyKey()])[0], t, e)
		case e != nil:
			p.update(e, t)
		default:
			p.create(t)
		}
	}
	p.plan[registration] = append(p.plan[registration], p.creations...) // last, because a full quota refuses only these
	return p.plan
}

// match pairs each target with an instance at its address, or nil. It prefers an instance with the same port.
func match(targets []target, entries []*entry) (matches, unmatched []*entry) {
	byAddress := map[string][]*entry{}
	for _, e := range entries {
		byAddress[e.Address] = append(byAddress[e.Address], e)
	}
	matches = make([]*entry, len(targets))
	for _, anyPort := range []bool{false, true} {
		for i, t := range targets {
			candidates := byAddress[t.Address]
			at := slices.IndexFunc(candidates, func(e *entry) bool { return anyPort || e.Port == t.Port })
			if matches[i] == nil && at >= 0 {
				matches[i] = candidates[at]
				byAddress[t.Address] = slices.Delete(candidates, at, at+1)
			}
		}
	}
	for _, e := range entries {
		if slices.Contains(byAddress[e.Address], e) {
			unmatched = append(unmatched, e)
		}
	}
	return matches, unmatched
}

func (p *planner) add(c class, ch change) {
	ch.service = p.service
	p.plan[c] = append(p.plan[c], &ch)
}

// update changes the health separately from the definition, so that a refused definition leaves the health correct.
func (p *planner) update(e *entry, t target) {
	switch {
	case e.status == t.status():
	case t.ready:
		p.add(recovery, change{id: e.ID, status: passing})
	case p.removeUnready:
		p.add(withdrawal, change{remove: e.ID})
		return
	default:
		p.add(withdrawal, change{id: e.ID, status: critical})
	}
	if e.hidden || !e.same(&t.instance) {
		p.add(registration, change{id: e.ID, put: t.withID(e.ID), status: t.status()})
	}
}

func (p *planner) create(t target) {
	for attempt := 0; ; attempt++ { // an instance whose port has changed still has the ID of its old port
		sum := sha256.Sum256(fmt.Append(nil, p.inventory.rules.cluster, " ", p.service, " ", t.Address, " ", t.Port, " ", attempt))
		id := fmt.Sprintf("%s-%s-%x", p.service.Name, p.service.Namespace, sum[:8])
		if p.inventory.all[id] == nil {
			p.creations = append(p.creations, &change{service: p.service, id: id, put: t.withID(id), status: t.status()})
			return
		}
	}
}

// adopt takes over an instance from consul-k8s under its ID, which a running consul-k8s therefore does not delete. Its checks would
// never be updated again, and are removed. So is duplicate, which may be nil.
func (p *planner) adopt(legacy *entry, t target, duplicate *entry) {
	c := change{id: legacy.ID, put: t.withID(legacy.ID), status: t.status(), removeChecks: legacy.otherChecks}
	if duplicate != nil {
		p.update(duplicate, target{instance: duplicate.instance, ready: t.ready}) // in case the adoption is refused
		c.remove = duplicate.ID
	}
	p.add(registration, c)
}

// matchInvalid pairs each target of a Service whose annotations are invalid with an instance from consul-k8s, or nil. The port may be
// unknown, so the namespace, name and address suffice.
func (p *planner) matchInvalid(d desired) []*entry {
	candidates := map[string]*entry{}
	if d.invalid != nil && len(d.targets) > 0 {
		name := strings.ToLower(d.targets[0].Service)
		for k, entries := range p.inventory.legacy {
			if k.namespace == p.service.Namespace && k.service == name {
				maps.Copy(candidates, entries)
			}
		}
	}
	matches, _ := match(d.targets, sortedEntries(candidates))
	return matches
}

// claim returns the definition of an instance from consul-k8s, with the metadata that makes it this Service's.
func (p *planner) claim(e *entry, ready bool) target {
	t := target{instance: e.instance, ready: ready}
	t.Meta = maps.Clone(e.Meta)
	t.Meta[metaCluster], t.Meta[metaService] = p.inventory.rules.cluster, p.service.Name
	return t
}

// copyFor defines a new target like an existing instance, for a Service whose annotations are invalid.
func copyFor(t target, e *entry) target {
	out := target{instance: e.instance, ready: t.ready}
	out.Address, out.Locality, out.TaggedAddresses = t.Address, t.Locality, map[string]taggedAddress{}
	for tag, a := range t.TaggedAddresses {
		out.TaggedAddresses[tag] = taggedAddress{a.Address, e.Port}
	}
	out.Meta = maps.Clone(e.Meta)
	delete(out.Meta, metaZone)
	out.addMeta(metaZone, t.Locality.Zone)
	return out
}

func (t *target) status() string {
	if t.ready {
		return passing
	}
	return critical
}

func (t *target) withID(id string) *instance {
	i := t.instance
	i.ID, i.ModifyIndex = id, 0
	return &i
}
