package catalog

import (
	"cmp"
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

// A selection is the instances that a service query requests. A connect query includes the terminating gateways of the service, and
// an ingress query has only its ingress gateways.
type selection struct {
	catalog  *Service
	az       acl.Authorizer // instances that az cannot read bypass the tag and node metadata filters; see visibility.go
	service  string
	tags     []string
	meta     Pairs
	connect  bool
	ingress  bool
	imported bool
	merge    bool // apply CentralConfig
}

// gatewayRows prefixes the row keys of gateways, which sorts them after all instances. Folded names are valid UTF-8 and
// never start with it.
const gatewayRows = "\xff"

func (i *Instance) key() string { return state.FoldKey(i.Node, i.ID) }

// indexNames returns the table index and the query index prefix for the selected instances.
func (q *selection) indexNames() (tableIndex, queryIndex string) {
	if q.connect {
		return "connect", connectIndex
	}
	return "service", serviceIndex
}

// gateways lists the gateways whose instances belong to the selection.
func (q *selection) gateways(tx *state.Tx) (kind string, names []string, index uint64) {
	if q.catalog.Gateways == nil || !q.connect && !q.ingress {
		return "", nil, 0
	}
	kind = TerminatingGateway
	if q.ingress {
		kind = IngressGateway
	}
	names, index = q.catalog.Gateways.GatewaysFor(tx, kind, q.service)
	return kind, names, index
}

// scan visits the instances of a span with their nodes.
func (q *selection) scan(tx *state.Tx, span list.Span, visit func(key string, n *Node, i *Instance)) {
	merge := q.catalog.central(q.merge).Merger(tx)
	q.each(tx, span, func(key string, n *Node, i *Instance) { visit(key, n, merge(i)) })
}

// each is scan without the central configuration.
func (q *selection) each(tx *state.Tx, span list.Span, visit func(key string, n *Node, i *Instance)) {
	emit := func(group string, i *Instance) {
		n := FindNode(tx, i.Node)
		if n == nil || (i.PeerName != "") != q.imported || !q.matches(n, i) && q.readable(q.az, n.Node, i) {
			return
		}
		if i.Kind == TerminatingGateway && q.catalog.Gateways != nil {
			i, _ = q.catalog.withLinkedVirtualIPs(tx, i)
		}
		visit(group+i.key(), n, i)
	}
	if by, _ := q.indexNames(); !q.ingress {
		for i := range instances.Prefix(tx, by, state.FoldKey(q.service)+span.Prefix) {
			emit("", i)
		}
	}
	if span.Prefix != "" && span.Prefix != gatewayRows {
		return
	}
	kind, names, _ := q.gateways(tx)
	for _, name := range names {
		for i := range instances.Each(tx, "service", state.FoldKey(name)) {
			if i.Kind == kind {
				emit(gatewayRows+state.FoldKey(name), i)
			}
		}
	}
}

func (q *selection) matches(n *Node, i *Instance) bool {
	return q.meta.subsetOf(n.Meta) && i.hasTags(q.tags)
}

// changed marks the instances that changed, or whose node did. Gateways also depend on config entries; they are few, so
// all of them are evaluated again.
func (q *selection) changed(c *list.Changes) {
	if q.merge { // a config entry can change every row
		c.MarkPrefix("")
		return
	}
	by, _ := q.indexNames()
	markWithin(c, instances, by, state.FoldKey(q.service))
	c.Each(nodes, "id", c.MarkPrefix)
	c.MarkPrefix(gatewayRows)
	for i := range instances.Each(c.Tx, "kind", state.FoldKey(TerminatingGateway)) {
		if strings.EqualFold(i.Service, q.service) {
			c.MarkPrefix(i.key())
		}
	}
}

// markWithin schedules for evaluation the changed rows whose key in index starts, or started, with prefix. The rest of that key is
// the row's key in the list.
func markWithin(c *list.Changes, table list.Table, index, prefix string) {
	c.Each(table, index, func(changed string) {
		if primary, ok := strings.CutPrefix(changed, prefix); ok {
			c.MarkPrefix(primary)
		}
	})
}

// index watches the selection and returns the index at which it last changed.
func (q *selection) index(tx *state.Tx, _ []list.Span, _ uint64) uint64 {
	_, queryIndex := q.indexNames()
	_, names, index := q.gateways(tx)
	index = max(index, watchIndex(tx, queryIndex, q.service, instances.Name()), q.catalog.central(q.merge).Index(tx))
	if q.merge { // Scan is not watched, so read the defaults again
		merge := q.catalog.central(true).Merger(tx)
		q.each(tx.Unwatched(), list.Span{}, func(_ string, _ *Node, i *Instance) { merge(i) })
	}
	for _, name := range names {
		index = max(index, watchIndex(tx, serviceIndex, name, instances.Name()))
	}
	if q.catalog.Gateways == nil {
		return index
	}
	for i := range instances.Each(tx.Unwatched(), "kind", state.FoldKey(TerminatingGateway)) {
		if strings.EqualFold(i.Service, q.service) || slices.Contains(names, strings.ToLower(i.Service)) {
			_, at := q.catalog.withLinkedVirtualIPs(tx, i)
			index = max(index, at)
		}
	}
	return index
}

// readable reports whether a token may read an instance. A proxy or gateway also reveals the service behind it.
func (q *selection) readable(az acl.Authorizer, node string, i *Instance) bool {
	if (q.connect || q.ingress) && !az.Allow(acl.Service, cmp.Or(i.Destination(), q.service), acl.Read) {
		return false
	}
	return az.Allow(acl.Node, node, acl.Read) && az.Allow(acl.Service, i.Service, acl.Read)
}

// hasTags reports whether the instance has all of the tags, ignoring case.
func (i *Instance) hasTags(tags []string) bool {
	for _, want := range tags {
		if !slices.ContainsFunc(i.Tags, func(t string) bool { return strings.EqualFold(t, want) }) {
			return false
		}
	}
	return true
}
