package catalog

import (
	"strings"

	"lictor/internal/acl"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

// ServiceHealth defines ServiceHealthQuery. A connect or ingress query is refused, not filtered, for a token that may not
// read the service, unless FilterDenied is set.
func (s *Service) ServiceHealth() ListQuery[ServiceHealth, *Entry] {
	query, nodes := s.healthQuery(), new(sharedNodes)
	query.Share = func(e *Entry) { e.Node = nodes.share(e.Node) }
	query.Authorize = func(az acl.Authorizer, q *ServiceHealth) error {
		if q.Connect && !q.FilterDenied || q.Ingress {
			return acl.Require(az, acl.Service, q.Service, acl.Read)
		}
		return nil
	}
	return query
}

// Instances evaluates a health query once. It filters what the token may not read and never refuses it.
func (s *Service) Instances(tx *state.Tx, az acl.Authorizer, q *ServiceHealth) (Listing[*Entry], uint64, error) {
	return s.healthQuery().Evaluate(tx, az, q)
}

func (s *Service) healthQuery() ListQuery[ServiceHealth, *Entry] {
	perToken := func(az acl.Authorizer, q *ServiceHealth) bool {
		return selectsHidden(az, q.Tags, q.NodeMeta) || nearHidden(az, q.Near, q.NearNamed)
	}
	return listQuery((*Entry).key, perToken, s.openHealth)
}

func (s *Service) openHealth(az acl.Authorizer, q *ServiceHealth) (*list.Source[*Entry], error) {
	found := &selection{catalog: s, az: az, service: q.Service, imported: q.Imported, tags: q.Tags.Items(), meta: q.NodeMeta, merge: q.MergeCentralConfig, connect: q.Connect, ingress: q.Ingress}
	if q.Peer != "" {
		return peerHealth(q, found), nil
	}
	return sortByDistance(s, sortOrigin(az, q.Near, q.NearNamed), func(e *Entry) string { return e.Node.Node }, &list.Source[*Entry]{
		Scan: func(tx *state.Tx, span list.Span, yield list.Yield[*Entry]) {
			found.scan(tx, span, func(key string, n *Node, i *Instance) {
				if e := newEntry(tx, n, i); q.Passing && !e.passing() {
					yield(key, e, rowset.ErrNoMatch)
				} else {
					yield(key, e, nil)
				}
			})
		},
		Changed: func(c *list.Changes) {
			found.changed(c)
			c.Each(checks, "owner", func(key string) { c.MarkPrefix(ownerPrefix(key)) })
		},
		Index:    found.index,
		Readable: func(az acl.Authorizer, e *Entry) bool { return found.readable(az, e.Node.Node, e.Service) },
	}), nil
}

// ownerPrefix maps a check's key in the "owner" index to the instances whose health it affects: its own instance, or all
// instances on the node for a node check.
func ownerPrefix(key string) string {
	node := strings.IndexByte(key, 0) + 1
	if id := strings.IndexByte(key[node:], 0); id > 0 {
		return key[:node+id+1]
	}
	return key[:node]
}

func (e *Entry) key() string { return e.Service.key() }

// newEntry joins an instance with its node, the node's checks and its own checks.
func newEntry(tx *state.Tx, n *Node, i *Instance) *Entry {
	e := &Entry{Node: n, Service: i.withNonNilTags(), Checks: make([]*Check, 0, 2)}
	for c := range checks.Each(tx, "owner", state.FoldKey(n.Node, "")) {
		e.Checks = append(e.Checks, c.withNonNilTags())
	}
	for c := range checks.Each(tx, "owner", state.FoldKey(n.Node, i.ID)) {
		e.Checks = append(e.Checks, c.withNonNilTags())
	}
	return e
}

// withNonNilTags returns the check, or a copy with empty ServiceTags if they are nil.
func (c *Check) withNonNilTags() *Check {
	if c.ServiceTags != nil {
		return c
	}
	copied := *c
	copied.ServiceTags = []string{}
	return &copied
}

func (e *Entry) passing() bool {
	for _, c := range e.Checks {
		if c.Status != Passing {
			return false
		}
	}
	return true
}
