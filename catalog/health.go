package catalog

import (
	"lictor/internal/acl"
	"lictor/internal/state"
)

// ServiceHealth answers ServiceHealthQuery. The ways into a service are denied to who may not read it, and not left out.
func (s *Service) ServiceHealth(tx *state.Tx, az acl.Authorizer, q *ServiceHealth) (Listing[*Entry], uint64, error) {
	if q.Connect || q.Ingress {
		if err := acl.Require(az, acl.Service, q.Service, acl.Read); err != nil {
			return Listing[*Entry]{}, 0, err
		}
	}
	return s.Instances(tx, az, q)
}

// Instances are those that a token may see of what ServiceHealth asks for.
func (s *Service) Instances(tx *state.Tx, az acl.Authorizer, q *ServiceHealth) (Listing[*Entry], uint64, error) {
	var l Listing[*Entry]
	filter, err := NewFilter[*Entry](q.Filter)
	if err != nil {
		return l, 0, err
	}
	found := selection{service: q.Service, imported: q.Imported, tags: q.Tags.Items(), meta: q.NodeMeta, connect: q.Connect, ingress: q.Ingress}
	quiet := tx.Unwatched()
	var index uint64
	index, l.Filtered = s.eachSelected(tx, az, &found, func(n *Node, i *Instance) {
		if e := entry(quiet, n, i); !q.Passing || e.passing() {
			l.Rows = append(l.Rows, e)
		}
	})
	if l.Rows, err = filter.Rows(l.Rows); err != nil {
		return l, 0, err
	}
	s.sort(quiet, q.Near, len(l.Rows), func(i int) string { return l.Rows[i].Node.Node }, func(order []int) { permute(l.Rows, order) })
	return l, index, nil
}

// entry collects what tells an instance's health.
func entry(tx *state.Tx, n *Node, i *Instance) *Entry {
	e := &Entry{Node: n, Service: i.shown(), Checks: make([]*Check, 0, 2)}
	for c := range checks.Each(tx, "owner", fold(n.Node, "")) {
		e.Checks = append(e.Checks, c.shown())
	}
	for c := range checks.Each(tx, "owner", fold(n.Node, i.ID)) {
		e.Checks = append(e.Checks, c.shown())
	}
	return e
}

// shown is the check as queries give it.
func (c *Check) shown() *Check {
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

// NodeChecks answers NodeChecksQuery.
func (s *Service) NodeChecks(tx *state.Tx, az acl.Authorizer, q *NodeChecks) (Listing[*Check], uint64, error) {
	node := q.Node
	if !HasNode(tx.Unwatched(), node) {
		if n := FindNodeByID(tx, node); n != nil {
			node = n.Node
		}
	}
	index := changed(tx, nodeChecksIndex, node, checks.Name())
	c, err := s.newCheckList(tx, az, q.Filter)
	if err != nil {
		return c.Listing, 0, err
	}
	for row := range checks.Prefix(c.tx, "id", fold(node)) {
		c.add(row)
	}
	return c.finish(index, "")
}

// ServiceChecks answers ServiceChecksQuery.
func (s *Service) ServiceChecks(tx *state.Tx, az acl.Authorizer, q *ServiceChecks) (Listing[*Check], uint64, error) {
	index := changed(tx, serviceChecksIndex, q.Service, checks.Name())
	c, err := s.newCheckList(tx, az, q.Filter)
	if err != nil {
		return c.Listing, 0, err
	}
	index = c.onNodes(tx, q.NodeMeta, index)
	for row := range checks.Each(c.tx, "service", fold(q.Service)) {
		c.add(row)
	}
	return c.finish(index, q.Near)
}

// ChecksInState answers ChecksInStateQuery.
func (s *Service) ChecksInState(tx *state.Tx, az acl.Authorizer, q *ChecksInState) (Listing[*Check], uint64, error) {
	c, err := s.newCheckList(tx, az, q.Filter)
	if err != nil {
		return c.Listing, 0, err
	}
	if q.State == AnyState {
		index := c.onNodes(tx, q.NodeMeta, tx.Changed(checks.Name()))
		for row := range checks.All(c.tx) {
			c.add(row)
		}
		return c.finish(index, q.Near)
	}
	index := c.onNodes(tx, q.NodeMeta, changed(tx, statusIndex, q.State, checks.Name()))
	for row := range checks.Each(c.tx, "status", fold(q.State)) {
		c.add(row)
	}
	return c.finish(index, q.Near)
}

// A checkList collects the checks that are an answer.
type checkList struct {
	Listing[*Check]
	service *Service
	tx      *state.Tx // does not watch
	az      acl.Authorizer
	filter  *Filter[*Check]
	meta    Pairs // of the nodes
}

func (s *Service) newCheckList(tx *state.Tx, az acl.Authorizer, filter string) (*checkList, error) {
	f, err := NewFilter[*Check](filter)
	return &checkList{service: s, tx: tx.Unwatched(), az: az, filter: f}, err
}

// onNodes keeps to checks on nodes that have the metadata, and gives the index at which the checks or those nodes last
// changed.
func (c *checkList) onNodes(tx *state.Tx, meta Pairs, index uint64) uint64 {
	if meta.empty() {
		return index
	}
	c.meta = meta
	return max(index, tx.Changed(nodes.Name()))
}

func (c *checkList) add(row *Check) {
	if !c.meta.empty() {
		if n := FindNode(c.tx, row.Node); n == nil || !c.meta.in(n.Meta) {
			return
		}
	}
	if !c.az.Allow(acl.Node, row.Node, acl.Read) || row.ServiceName != "" && !c.az.Allow(acl.Service, row.ServiceName, acl.Read) {
		c.Filtered = true
		return
	}
	c.Rows = append(c.Rows, row.shown())
}

func (c *checkList) finish(index uint64, near string) (Listing[*Check], uint64, error) {
	var err error
	if c.Rows, err = c.filter.Rows(c.Rows); err != nil {
		return Listing[*Check]{}, 0, err
	}
	c.service.sort(c.tx, near, len(c.Rows), func(i int) string { return c.Rows[i].Node }, func(order []int) { permute(c.Rows, order) })
	return c.Listing, index, nil
}
