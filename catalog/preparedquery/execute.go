package preparedquery

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// localWindow is how many of the nearest instances are searched for one on the requesting agent's node.
const localWindow = 10

// Execute serves ExecuteQuery in the local datacenter. It returns nil if there is no such query.
func (m *Manager) Execute(tx *state.Tx, az acl.Authorizer, e *Execute) (*Response, uint64, error) {
	defer m.Timers.Execute.Since(time.Now())
	index := tx.Changed(Queries.Name())
	q, err := e.find(tx)
	if err != nil || q == nil {
		return nil, index, err
	}
	if q.Token != "" && m.Resolve != nil {
		if az, err = m.Resolve(tx, q.Token); err != nil {
			return nil, 0, err
		}
	}
	r := &Response{DNS: q.DNS, FailsOver: q.Service.Failover.enabled()}
	near, err := m.resolveNear(tx, az, r, e, q.Service.Near)
	if err != nil {
		return nil, 0, err
	}
	named := near != "" && near == e.Near && near != e.Agent
	at, err := m.searchCatalog(tx, az, r, &search{Service: &q.Service, near: near, nearNamed: named})
	if err != nil {
		return nil, 0, err
	}
	if near == e.Agent {
		r.moveLocalFirst(near)
	}
	return r, max(index, at), nil
}

// find returns the requested query with its template rendered, or nil.
func (e *Execute) find(tx *state.Tx) (*Query, error) {
	q, err := resolve(tx.Unwatched(), e.Name, e.Segment)
	if err != nil || q == nil || !e.Connect {
		return q, err
	}
	r := *q
	r.Service.Connect = true
	return &r, nil
}

// A search selects instances in the local catalog. If near names a node, they are sorted by distance from it.
type search struct {
	*Service
	near      string
	nearNamed bool // see catalog.Nodes
}

// searchCatalog stores the result of a search in r and returns its query index.
func (m *Manager) searchCatalog(tx *state.Tx, az acl.Authorizer, r *Response, s *search) (uint64, error) {
	found, at, err := m.Catalog.Instances(tx, az, &catalog.ServiceHealth{Service: s.Service.Service, Connect: s.Connect,
		NodeMeta: catalog.PairsOf(s.NodeMeta), Near: s.near, NearNamed: s.nearNamed, Peer: s.Peer})
	if err != nil {
		return 0, err
	}
	r.Service, r.Datacenter = s.Service.Service, m.Datacenter
	r.Filtered, r.Sorted = found.Filtered, s.near != ""
	if s.Peer != "" { // a peer's nodes have no coordinates
		r.Datacenter, r.PeerName, r.Sorted = "", s.Peer, false
	}
	r.Nodes = slices.DeleteFunc(found.Rows, func(i *catalog.Entry) bool { return !s.matches(i) })
	for _, i := range r.Nodes {
		nullEmptyLists(i)
	}
	return at, nil
}

// nullEmptyLists makes empty lists encode as null, where the health endpoints return []. Rows are shared, so it copies them.
func nullEmptyLists(e *catalog.Entry) {
	if len(e.Service.Tags) == 0 {
		service := *e.Service
		service.Tags, e.Service = nil, &service
	}
	if len(e.Checks) == 0 {
		e.Checks = nil
	}
	for i, c := range e.Checks {
		if len(c.ServiceTags) == 0 {
			check := *c
			check.ServiceTags, e.Checks[i] = nil, &check
		}
	}
}

// resolveNear returns the node to sort by, or "". The request's Near overrides near, which is the query's.
func (m *Manager) resolveNear(tx *state.Tx, az acl.Authorizer, r *Response, e *Execute, near string) (string, error) {
	if e.Near != "" {
		near = e.Near
	}
	switch near {
	case NearAgent:
		return e.Agent, nil
	case NearIP:
		r.ByIP = true
		if e.IP == "" {
			return "", nil
		}
		owners, _, err := m.Catalog.AtAddress(tx, az, &catalog.AtAddress{Address: e.IP})
		if err != nil || owners == nil || len(owners.Nodes) == 0 {
			return "", err
		}
		return owners.Nodes[0].Node, nil
	}
	return near, nil
}

// moveLocalFirst moves an instance on the node to the front if it is among the nearest, whose estimated distances may be too close
// to rank.
func (r *Response) moveLocalFirst(node string) {
	for i, e := range r.Nodes[:min(localWindow, len(r.Nodes))] {
		if strings.EqualFold(e.Node.Node, node) {
			r.Nodes[0], r.Nodes[i] = r.Nodes[i], r.Nodes[0]
			return
		}
	}
}

// matches reports whether an instance meets the query's health, tag and metadata conditions.
func (s *Service) matches(e *catalog.Entry) bool {
	return s.healthy(e.Checks) && s.matchesTags(e.Service.Tags) && containsMeta(e.Service.Meta, s.ServiceMeta)
}

func (s *Service) healthy(checks []*catalog.Check) bool {
	for _, c := range checks {
		if slices.Contains(s.IgnoreCheckIDs, c.CheckID) {
			continue
		}
		if c.Status == catalog.Critical || s.OnlyPassing && c.Status != catalog.Passing {
			return false
		}
	}
	return true
}

// matchesTags reports whether tags includes every required tag and no negated one, ignoring case.
func (s *Service) matchesTags(tags []string) bool {
	for _, want := range s.Tags {
		tag, negated := strings.CutPrefix(want, "!")
		if slices.ContainsFunc(tags, func(t string) bool { return strings.EqualFold(t, tag) }) == negated {
			return false
		}
	}
	return true
}

func containsMeta(meta, want map[string]string) bool {
	for k, v := range want {
		if got, ok := meta[k]; !ok || got != v {
			return false
		}
	}
	return true
}

// Choose returns up to limit instances, or all if limit is 0 or less. It shuffles them unless they are sorted by distance. It does
// not modify the Response, which is shared.
func (r *Response) Choose(limit int) []*catalog.Entry {
	nodes := slices.Clone(r.Nodes)
	if !r.Sorted {
		rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	}
	if limit > 0 && len(nodes) > limit {
		nodes = nodes[:limit]
	}
	return nodes
}
