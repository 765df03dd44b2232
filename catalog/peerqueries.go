package catalog

import (
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

// peerSource is a source that rescans after any import.
func peerSource[T rowset.Value](readable func(T, acl.Authorizer) bool, scan func(*state.Tx, list.Span, list.Yield[T])) *list.Source[T] {
	return &list.Source[T]{
		Scan:     scan,
		Index:    func(tx *state.Tx, _ []list.Span, _ uint64) uint64 { return WatchPeers(tx) },
		Readable: func(az acl.Authorizer, row T) bool { return readable(row, az) },
	}
}

// peerInstances is the incremental source of one imported service. Peers export no proxies or gateways, so the rows of a connect
// query are computed. Prepared queries get none of those, because their callers do not trust the peer.
func peerInstances[T rowset.Value](peer string, q *selection, readable func(T, acl.Authorizer) bool, convert func(*Entry) (row T, excluded error)) *list.Source[T] {
	prefix, computed := state.FoldKey(peer, q.service), q.connect && q.imported
	source := peerSource(readable, func(tx *state.Tx, span list.Span, yield list.Yield[T]) {
		entries := peerEntries.Prefix(tx, "id", prefix+span.Prefix)
		if computed {
			entries = slices.Values(peerProxies(tx, peer, q.service))
		}
		for e := range entries {
			// Unreadable rows bypass the filters, so that "filtered by ACLs" reveals nothing about them. See visibility.go.
			if (!q.connect || computed) && !q.ingress && (q.matches(e.Node, e.Service) || !e.Readable(q.az)) {
				row, excluded := convert(e)
				yield(e.key(), row, excluded)
			}
		}
	})
	source.Index = func(tx *state.Tx, _ []list.Span, _ uint64) uint64 {
		index := watchIndex(tx, peerIndex(peer), q.service, peerEntries.Name())
		if computed {
			index = max(index, watchPeerProxies(tx, peer, q.service))
		}
		return index
	}
	if computed {
		source.Readable = func(az acl.Authorizer, row T) bool {
			return readable(row, az) && az.Allow(acl.Service, q.service, acl.ReadImported)
		}
	} else {
		source.Changed = func(c *list.Changes) { markWithin(c, peerEntries, "id", prefix) }
	}
	return source
}

func peerHealth(q *ServiceHealth, found *selection) *list.Source[*Entry] {
	return peerInstances(q.Peer, found, (*Entry).Readable, func(stored *Entry) (*Entry, error) {
		e := &Entry{Node: stored.Node, Service: stored.Service, Checks: append([]*Check{}, stored.Checks...)}
		if q.Passing && !e.passing() {
			return e, rowset.ErrNoMatch
		}
		return e, nil
	})
}

func peerServiceNodes(peer string, found *selection) *list.Source[*ServiceNode] {
	readable := func(row *ServiceNode, az acl.Authorizer) bool {
		return az.Allow(acl.Node, row.Node, acl.ReadImported) && az.Allow(acl.Service, row.ServiceName, acl.ReadImported)
	}
	return peerInstances(peer, found, readable, func(e *Entry) (*ServiceNode, error) {
		return e.ServiceNode(), nil
	})
}

func peerNodeList(az acl.Authorizer, q *Nodes) *list.Source[*Node] {
	return peerSource((*Node).Readable, func(tx *state.Tx, _ list.Span, yield list.Yield[*Node]) {
		for _, group := range PeerNodes(tx, q.Peer, "") {
			if n := group[0].Node; q.NodeMeta.subsetOf(n.Meta) || !n.Readable(az) {
				yield(n.key(), n, nil)
			}
		}
	})
}

func peerServiceList(az acl.Authorizer, q *Services, filter *Filter[*ServiceNode]) *list.Source[*TaggedService] {
	readable := func(t *TaggedService, az acl.Authorizer) bool {
		return !t.hidden && az.Allow(acl.Service, t.Name, acl.ReadImported)
	}
	query := newTagQuery(az, q, filter)
	source := peerSource(readable, func(tx *state.Tx, _ list.Span, yield list.Yield[*TaggedService]) {
		services := map[string][]Entry{}
		for e := range PeerEntries(tx, q.Peer) {
			services[e.Service.Service] = append(services[e.Service.Service], *e)
		}
		for name, entries := range services {
			query.scan(tx.Work(), name, slices.Values(entries), yield)
		}
	})
	source.FilterSize = filter.Size()
	return source
}

// A peerChecks selects imported checks. Empty fields other than peer match all.
type peerChecks struct {
	peer, node, service, status string
	meta                        Pairs
}

func (q peerChecks) source(az acl.Authorizer) *list.Source[*Check] {
	index, prefix := "id", state.FoldKey(q.peer)+optionalKey(q.service)
	if q.node != "" {
		index, prefix = "node", state.FoldKey(q.peer, q.node)
	}
	return peerSource((*Check).Readable, func(tx *state.Tx, _ list.Span, yield list.Yield[*Check]) {
		for e := range peerEntries.Prefix(tx, index, prefix) {
			for _, c := range e.Checks {
				if (q.meta.subsetOf(e.Node.Meta) || !c.Readable(az)) && (q.status == "" || q.status == AnyState || strings.EqualFold(c.Status, q.status)) {
					yield(c.key(), c, nil)
				}
			}
		}
	})
}

func peerNodeServices(tx *state.Tx, az acl.Authorizer, q *OnNode, filter *Filter[*Instance]) (*NodeServiceList, uint64, error) {
	index, groups := WatchPeers(tx), PeerNodes(tx.Unwatched(), q.Peer, q.Node)
	if found := q.Node != "" && len(groups) > 0; !found || !groups[0][0].Node.Readable(az) {
		return &NodeServiceList{Filtered: found}, index, nil
	}
	var services []*Instance
	filtered := false
	for _, e := range groups[0] {
		if e.Readable(az) {
			services = append(services, e.Service)
		} else {
			filtered = true
		}
	}
	services, err := filter.Rows(tx.Work(), services)
	return &NodeServiceList{Node: groups[0][0].Node, Services: append([]*Instance{}, services...), Filtered: filtered}, index, err
}
