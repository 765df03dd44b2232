package summary

import (
	"slices"
	"unique"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/foundation/fairqueue"
	"lictor/internal/state"
)

// aggregate adds the readable local instances to all, without their node names. It reports whether ACLs hid any.
func (c *CompactCatalog) aggregate(tx *state.Tx, az acl.Authorizer, all aggregates) (filtered bool) {
	r := compactReader{az: az, all: all, seen: map[unique.Handle[compactInstance]]*boundInstance{}, serviceSidecars: map[*aggregate]sidecarVerdict{}}
	isLocal := func(i unique.Handle[compactInstance]) bool { return !i.Value().imported }
	for _, n := range c.at(tx) {
		tx.Work().Count(fairqueue.LookupCost * (1 + len(n.instances)))
		if n.node.Readable(az) {
			r.addNode(n)
		} else {
			r.filtered = r.filtered || slices.ContainsFunc(n.instances, isLocal)
		}
	}
	return r.filtered
}

// countInstances is catalog.CountInstances.
func (c *CompactCatalog) countInstances(tx *state.Tx, az acl.Authorizer) (count int) {
	counts := map[unique.Handle[compactInstance]]int{}
	for _, n := range c.at(tx) {
		tx.Work().Count(fairqueue.LookupCost * (1 + len(n.instances)))
		if az.Allow(acl.Node, n.node.Node, acl.Read) {
			for _, i := range n.instances {
				counts[i]++
			}
		}
	}
	for i, n := range counts {
		tx.Work().Count(fairqueue.LookupCost)
		if az.Allow(acl.Service, i.Value().service, acl.Read) {
			count += n
		}
	}
	return count
}

// A compactReader aggregates compact nodes for one token.
type compactReader struct {
	az       acl.Authorizer
	all      aggregates
	seen     map[unique.Handle[compactInstance]]*boundInstance // nil for an instance that is left out
	filtered bool

	// These describe the current node.
	instances        []*boundInstance
	instanceSidecars []sidecarVerdict              // by position in instances
	serviceSidecars  map[*aggregate]sidecarVerdict // of the sidecars that name no instance
}

// A boundInstance is a compactInstance with the aggregates of its service and, for a sidecar proxy, of its destination.
type boundInstance struct {
	own, proxied *aggregate
	compactInstance
}

// A sidecarVerdict combines sidecar proxies in any order. The zero value stands for none.
type sidecarVerdict struct {
	verdict
	found    bool
	position int // of the sidecar that decides it
}

func (a sidecarVerdict) merge(b sidecarVerdict) sidecarVerdict {
	if a.position > b.position {
		a, b = b, a
	}
	if !a.found || (b.found && b.health < a.health) {
		return b
	}
	return a
}

// bind checks ACLs and adds tags once for all equal instances. The node must be readable.
func (r *compactReader) bind(node *catalog.Node, handle unique.Handle[compactInstance]) *boundInstance {
	bound, ok := r.seen[handle]
	if ok {
		return bound
	}
	i := handle.Value()
	switch e := (catalog.Entry{Node: node, Service: &catalog.Instance{Service: i.service}}); {
	case i.imported:
	case !e.Readable(r.az):
		r.filtered = true
	default:
		bound = &boundInstance{own: r.all.get(i.service), compactInstance: i}
		bound.own.addLabels(i.tagList(), i.source, i.native)
		if i.destination != "" {
			bound.proxied = r.all.get(i.destination)
			bound.proxied.addProxyMode(i.transparent)
		}
	}
	r.seen[handle] = bound
	return bound
}

func (r *compactReader) addNode(n *compactNode) {
	r.instances, r.instanceSidecars = r.instances[:0], r.instanceSidecars[:0]
	clear(r.serviceSidecars)
	for _, handle := range n.instances {
		r.instances, r.instanceSidecars = append(r.instances, r.bind(n.node, handle)), append(r.instanceSidecars, sidecarVerdict{})
	}
	for position, i := range r.instances {
		if i != nil && i.proxied != nil {
			i.proxied.addCompactChecks(n, &i.checks)
			r.addSidecar(i, position)
		}
	}
	for position, i := range r.instances {
		if i == nil {
			continue
		}
		a := i.own
		a.Kind, a.Datacenter, a.PeerName = i.kind, n.node.Datacenter, i.nodePeer
		a.InstanceCount++
		a.addCompactChecks(n, &i.checks)
		v := n.checks.and(i.checks.verdict)
		if sidecars := r.instanceSidecars[position].merge(r.serviceSidecars[a]); sidecars.found {
			v = v.and(sidecars.verdict)
		}
		a.health.count(v)
	}
}

func (r *compactReader) addSidecar(i *boundInstance, position int) {
	switch v := (sidecarVerdict{i.checks.ofSidecar(), true, position}); {
	case i.servesAll:
		r.serviceSidecars[i.proxied] = r.serviceSidecars[i.proxied].merge(v)
	case i.serves >= 0 && r.instances[i.serves] != nil && r.instances[i.serves].own == i.proxied:
		r.instanceSidecars[i.serves] = r.instanceSidecars[i.serves].merge(v)
	}
}

// addCompactChecks is addChecks for an instance on a compact node.
func (a *aggregate) addCompactChecks(n *compactNode, own *checkSummary) {
	add := func(s *checkSummary) {
		a.ChecksPassing += s.passing
		a.ChecksWarning += s.warning
		a.ChecksCritical += s.critical
	}
	add(own)
	if a.lastNode != n.key {
		a.lastNode = n.key
		add(&n.checks)
	}
}
