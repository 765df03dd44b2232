package catalog

import (
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

func (c *Check) key() string { return fold(c.Node, c.CheckID) }

// NodeChecks defines NodeChecksQuery. A node has few checks, so each change rescans them.
func (s *Service) NodeChecks() ListQuery[NodeChecks, *Check] {
	return listQuery((*Check).key, func(q *NodeChecks) (*list.Source[*Check], error) {
		if q.Peer != "" {
			return peerChecks{peer: q.Peer, node: q.Node}.source(q.Filter)
		}
		filter, err := NewFilter[*Check](q.Filter)
		return &list.Source[*Check]{
			Scan: func(tx *state.Tx, _ list.Span, yield list.Yield[*Check]) {
				for c := range checks.Prefix(tx, "id", fold(nodeName(tx, q.Node))) {
					if !q.KeepNilTags {
						c = c.shown()
					}
					yield(c.key(), c, list.Verdict(filter.Keep(c)))
				}
			},
			Index: func(tx *state.Tx, _ []list.Span, _ uint64) uint64 {
				return changed(tx, nodeChecksIndex, nodeName(tx, q.Node), checks.Name())
			},
			Readable: checkReadable,
		}, err
	})
}

// nodeName resolves a node's name or ID to its name.
func nodeName(tx *state.Tx, nameOrID string) string {
	if !HasNode(tx.Unwatched(), nameOrID) {
		if n := FindNodeByID(tx, nameOrID); n != nil {
			return n.Node
		}
	}
	return nameOrID
}

// ServiceChecks defines ServiceChecksQuery.
func (s *Service) ServiceChecks() ListQuery[ServiceChecks, *Check] {
	return listQuery((*Check).key, func(q *ServiceChecks) (*list.Source[*Check], error) {
		if q.Peer != "" {
			return peerChecks{peer: q.Peer, service: q.Service, meta: q.NodeMeta}.source(q.Filter)
		}
		index := func(tx *state.Tx) uint64 { return changed(tx, serviceChecksIndex, q.Service, checks.Name()) }
		return s.checkSource(checkGroup{"service", fold(q.Service), index}, q.NodeMeta, q.Filter, q.Near)
	})
}

// ChecksInState defines ChecksInStateQuery.
func (s *Service) ChecksInState() ListQuery[ChecksInState, *Check] {
	return listQuery((*Check).key, func(q *ChecksInState) (*list.Source[*Check], error) {
		if q.Peer != "" {
			return peerChecks{peer: q.Peer, status: q.State, meta: q.NodeMeta}.source(q.Filter)
		}
		group := checkGroup{"status", fold(q.State), func(tx *state.Tx) uint64 { return changed(tx, statusIndex, q.State, checks.Name()) }}
		if q.State == AnyState {
			group = checkGroup{"id", "", func(tx *state.Tx) uint64 { return tx.Changed(checks.Name()) }}
		}
		return s.checkSource(group, q.NodeMeta, q.Filter, q.Near)
	})
}

// A checkGroup is the checks with one key in a table index.
type checkGroup struct {
	by, key string
	index   func(*state.Tx) uint64 // watches the group
}

func (s *Service) checkSource(group checkGroup, meta Pairs, expression, near string) (*list.Source[*Check], error) {
	filter, err := NewFilter[*Check](expression)
	return nearest(s, near, func(c *Check) string { return c.Node }, &list.Source[*Check]{
		Scan: func(tx *state.Tx, span list.Span, yield list.Yield[*Check]) {
			for c := range checks.Prefix(tx, group.by, group.key+span.Prefix) {
				if meta.empty() || nodeWithMeta(tx, c.Node, meta) != nil {
					c = c.shown()
					yield(c.key(), c, list.Verdict(filter.Keep(c)))
				}
			}
		},
		Changed: func(c *list.Changes) {
			markWithin(c, checks, group.by, group.key)
			if !meta.empty() {
				c.Each(nodes, "id", c.MarkPrefix)
			}
		},
		Index: func(tx *state.Tx, _ []list.Span, _ uint64) uint64 {
			if meta.empty() {
				return group.index(tx)
			}
			return max(group.index(tx), tx.Changed(nodes.Name()))
		},
		Readable: checkReadable,
	}), err
}

// nodeWithMeta returns the named node if it has the metadata, or nil.
func nodeWithMeta(tx *state.Tx, name string, meta Pairs) *Node {
	if n := FindNode(tx, name); n != nil && meta.in(n.Meta) {
		return n
	}
	return nil
}

func checkReadable(az acl.Authorizer, c *Check) bool {
	return az.Allow(acl.Node, c.Node, acl.Read) && (c.ServiceName == "" || az.Allow(acl.Service, c.ServiceName, acl.Read))
}
