package catalog

import (
	"slices"
	"strings"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

// PeerQuery returns the name under which a query must be sent if its Peer is set. A 0.1.0 server, which would ignore Peer
// and return local rows, refuses that name. Queries with an Imported argument set that instead.
func PeerQuery[A comparable, R any](q rpc.Query[A, R]) rpc.Query[A, R] {
	return rpc.Query[A, R]{Name: "Peer" + q.Name}
}

// ForPeer returns q if peer is "", and otherwise PeerQuery(q).
func ForPeer[A comparable, R any](q rpc.Query[A, R], peer string) rpc.Query[A, R] {
	if peer == "" {
		return q
	}
	return PeerQuery(q)
}

// peerSource is a source that rescans after any import.
func peerSource[T rowset.Value](scan func(*state.Tx, list.Span, list.Yield[T])) *list.Source[T] {
	return &list.Source[T]{
		Scan:     scan,
		Index:    func(tx *state.Tx, _ []list.Span, _ uint64) uint64 { return WatchPeers(tx) },
		Readable: func(az acl.Authorizer, _ T) bool { return PeersReadable(az) },
	}
}

// peerInstances is the incremental source of one imported service. Peers export no proxies or gateways.
func peerInstances[T rowset.Value](peer string, q *selection, convert func(*Entry) (row T, excluded error)) *list.Source[T] {
	prefix := fold(peer, q.service)
	source := peerSource(func(tx *state.Tx, span list.Span, yield list.Yield[T]) {
		for e := range peerEntries.Prefix(tx, "id", prefix+span.Prefix) {
			if !q.connect && !q.ingress && q.meta.in(e.Node.Meta) && e.Service.tagged(q.tags) {
				row, excluded := convert(e)
				yield(e.key(), row, excluded)
			}
		}
	})
	source.Changed = func(c *list.Changes) { markWithin(c, peerEntries, "id", prefix) }
	source.Index = func(tx *state.Tx, _ []list.Span, _ uint64) uint64 {
		return changed(tx, peerIndex(peer), q.service, peerEntries.Name())
	}
	return source
}

func peerHealth(q *ServiceHealth, found *selection, filter *Filter[*Entry]) *list.Source[*Entry] {
	return peerInstances(q.Peer, found, func(stored *Entry) (*Entry, error) {
		e := &Entry{Node: stored.Node, Service: stored.Service, Checks: append([]*Check{}, stored.Checks...)}
		if q.Passing && !e.passing() {
			return e, rowset.ErrNoMatch
		}
		return e, list.Verdict(filter.Keep(e))
	})
}

func peerServiceNodes(peer string, found *selection, filter *Filter[*ServiceNode]) *list.Source[*ServiceNode] {
	return peerInstances(peer, found, func(e *Entry) (*ServiceNode, error) {
		row := e.ServiceNode()
		return row, list.Verdict(filter.Keep(row))
	})
}

func peerNodeList(q *Nodes, filter *Filter[*Node]) *list.Source[*Node] {
	return peerSource(func(tx *state.Tx, _ list.Span, yield list.Yield[*Node]) {
		for _, group := range PeerNodes(tx, q.Peer, "") {
			if n := group[0].Node; q.NodeMeta.in(n.Meta) {
				yield(n.key(), n, list.Verdict(filter.Keep(n)))
			}
		}
	})
}

func peerServiceList(q *Services, filter *Filter[*ServiceNode]) *list.Source[*TaggedService] {
	return peerSource(func(tx *state.Tx, _ list.Span, yield list.Yield[*TaggedService]) {
		tags := map[string][]string{}
		for e := range PeerEntries(tx, q.Peer) {
			name := e.Service.Service
			if keep, err := filter.Keep(e.ServiceNode()); err != nil {
				yield(state.Key(name), &TaggedService{Name: name}, err)
				return
			} else if keep && q.NodeMeta.in(e.Node.Meta) {
				tags[name] = append(tags[name], e.Service.Tags...)
			}
		}
		for name, all := range tags {
			slices.Sort(all)
			yield(state.Key(name), &TaggedService{name, append([]string{}, slices.Compact(all)...)}, nil)
		}
	})
}

// A peerChecks selects imported checks. Empty fields other than peer match all.
type peerChecks struct {
	peer, node, service, status string
	meta                        Pairs
}

func (q peerChecks) source(expression string) (*list.Source[*Check], error) {
	filter, err := NewFilter[*Check](expression)
	index, prefix := "id", fold(q.peer)+optional(q.service)
	if q.node != "" {
		index, prefix = "node", fold(q.peer, q.node)
	}
	return peerSource(func(tx *state.Tx, _ list.Span, yield list.Yield[*Check]) {
		for e := range peerEntries.Prefix(tx, index, prefix) {
			for _, c := range e.Checks {
				if q.meta.in(e.Node.Meta) && (q.status == "" || q.status == AnyState || strings.EqualFold(c.Status, q.status)) {
					yield(c.key(), c, list.Verdict(filter.Keep(c)))
				}
			}
		}
	}), err
}

func peerNodeServices(tx *state.Tx, az acl.Authorizer, q *OnNode, filter *Filter[*Instance]) (*NodeServiceList, uint64, error) {
	index, groups := WatchPeers(tx), PeerNodes(tx.Unwatched(), q.Peer, q.Node)
	if found := q.Node != "" && len(groups) > 0; !found || !PeersReadable(az) {
		return &NodeServiceList{Filtered: found}, index, nil
	}
	var services []*Instance
	for _, e := range groups[0] {
		services = append(services, e.Service)
	}
	services, err := filter.Rows(services)
	return &NodeServiceList{Node: groups[0][0].Node, Services: append([]*Instance{}, services...)}, index, err
}
