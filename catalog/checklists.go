package catalog

import (
	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
)

func (c *Check) key() string { return state.FoldKey(c.Node, c.CheckID) }

// NodeChecks defines NodeChecksQuery. A node has few checks, so each change rescans them.
func (s *Service) NodeChecks() ListQuery[NodeChecks, *Check] {
	return listQuery((*Check).key, nil, func(az acl.Authorizer, q *NodeChecks) (*list.Source[*Check], error) {
		if q.Peer != "" {
			return peerChecks{peer: q.Peer, node: q.Node}.source(az), nil
		}
		return &list.Source[*Check]{
			Scan: func(tx *state.Tx, _ list.Span, yield list.Yield[*Check]) {
				for c := range checks.Prefix(tx, "id", state.FoldKey(q.nodeName(tx))) {
					if !q.KeepNilTags {
						c = c.withNonNilTags()
					}
					yield(c.key(), c, nil)
				}
			},
			Index:    func(tx *state.Tx, _ []list.Span, _ uint64) uint64 { return q.index(tx) },
			Readable: checkReadable,
		}, nil
	})
}

// nodeName returns the name of the queried node, which may be given by its ID.
func (q *NodeChecks) nodeName(tx *state.Tx) string {
	if !HasNode(tx.Unwatched(), q.Node) {
		if n := FindNodeByID(tx, q.Node); n != nil {
			return n.Node
		}
	}
	return q.Node
}

// index returns the query's index. For an ID, it also rises when a node gains or loses that ID.
func (q *NodeChecks) index(tx *state.Tx) uint64 {
	name := q.nodeName(tx)
	index := watchIndex(tx, nodeChecksIndex, name, checks.Name())
	switch {
	case name != q.Node:
		return max(index, watchIndex(tx, nodeIndex, name, nodes.Name()))
	case ValidateNodeID(name) == nil && !HasNode(tx.Unwatched(), name):
		return max(index, tx.Unwatched().Changed(nodes.Name()))
	}
	return index
}

// ServiceChecks defines ServiceChecksQuery.
func (s *Service) ServiceChecks() ListQuery[ServiceChecks, *Check] {
	perToken := func(az acl.Authorizer, q *ServiceChecks) bool {
		return selectsHidden(az, "", q.NodeMeta) || nearHidden(az, q.Near, q.NearNamed)
	}
	return listQuery((*Check).key, perToken, func(az acl.Authorizer, q *ServiceChecks) (*list.Source[*Check], error) {
		if q.Peer != "" {
			return peerChecks{peer: q.Peer, service: q.Service, meta: q.NodeMeta}.source(az), nil
		}
		index := func(tx *state.Tx) uint64 { return watchIndex(tx, serviceChecksIndex, q.Service, checks.Name()) }
		source := checkGroup{"service", state.FoldKey(q.Service), index}.source(az, q.NodeMeta)
		return sortByDistance(s, sortOrigin(az, q.Near, q.NearNamed), checkNode, source), nil
	})
}

// ChecksInState defines ChecksInStateQuery.
func (s *Service) ChecksInState() ListQuery[ChecksInState, *Check] {
	perToken := func(az acl.Authorizer, q *ChecksInState) bool {
		return selectsHidden(az, "", q.NodeMeta) || nearHidden(az, q.Near, q.NearNamed)
	}
	return listQuery((*Check).key, perToken, func(az acl.Authorizer, q *ChecksInState) (*list.Source[*Check], error) {
		if q.Peer != "" {
			return peerChecks{peer: q.Peer, status: q.State, meta: q.NodeMeta}.source(az), nil
		}
		group := checkGroup{"status", state.FoldKey(q.State), func(tx *state.Tx) uint64 { return watchIndex(tx, statusIndex, q.State, checks.Name()) }}
		if q.State == AnyState {
			group = checkGroup{"id", "", func(tx *state.Tx) uint64 { return tx.Changed(checks.Name()) }}
		}
		source := group.source(az, q.NodeMeta)
		return sortByDistance(s, sortOrigin(az, q.Near, q.NearNamed), checkNode, source), nil
	})
}

// A checkGroup is the checks with one key in a table index.
type checkGroup struct {
	by, key string
	index   func(*state.Tx) uint64 // watches the group
}

func checkNode(c *Check) string { return c.Node }

func (group checkGroup) source(az acl.Authorizer, meta Pairs) *list.Source[*Check] {
	return &list.Source[*Check]{
		Scan: func(tx *state.Tx, span list.Span, yield list.Yield[*Check]) {
			for c := range checks.Prefix(tx, group.by, group.key+span.Prefix) {
				if meta.empty() || nodeHasMeta(tx, c.Node, meta) || !c.Readable(az) {
					c = c.withNonNilTags()
					yield(c.key(), c, nil)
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
	}
}

// nodeHasMeta reports whether the named node has the metadata.
func nodeHasMeta(tx *state.Tx, name string, meta Pairs) bool {
	n := FindNode(tx, name)
	return n != nil && meta.subsetOf(n.Meta)
}

func checkReadable(az acl.Authorizer, c *Check) bool { return c.Readable(az) }
