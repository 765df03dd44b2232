package preparedquery

import (
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// Execute serves ExecuteQuery in the local datacenter. It returns nil if there is no such query.
func (m *Manager) Execute(tx *state.Tx, az acl.Authorizer, e *Execute) (*Response, uint64, error) {
	defer m.Timers.Execute.Since(time.Now())
	p, err := m.plan(tx, e)
	if err != nil || p.query == nil {
		return nil, p.index, err
	}
	q, az := p.query, p.authorizer(az)
	r := m.queryResponse(q)
	r.overrideNear(e.Near)
	near, originAt, err := m.resolveNear(tx, az, e, q.Service.Near)
	if err != nil {
		return nil, 0, err
	}
	at, err := m.searchCatalog(tx, az, r, &q.Service)
	if err != nil {
		return nil, 0, err
	}
	if near != "" && q.Service.Peer == "" { // a peer's nodes have no coordinates
		at = max(at, coordinate.Index(tx.Unwatched()))
		origin := Origin{Node: near, Coord: coordinate.Find(tx, near)}
		r.sortByDistance(func(i int) time.Duration {
			node := r.Nodes[i].Node.Node
			return origin.distance(node, coordinate.Find(tx, node))
		})
	}
	return r, max(p.index, at, originAt), nil
}

// A plan is the query that a request names, and the permissions that it runs with.
type plan struct {
	query *Query         // rendered; nil if there is none
	token acl.Authorizer // nil unless the query has its own token and ACLs are enabled
	index uint64         // rises when either changes
}

// plan looks up the requested query and resolves its token. tx watches both.
func (m *Manager) plan(tx *state.Tx, e *Execute) (p plan, err error) {
	if p.query, err = e.find(tx); err == nil && p.query != nil && p.query.Token != "" && m.Resolve != nil {
		p.token, p.index, err = m.Resolve(tx, p.query.Token)
	}
	p.index = max(p.index, tx.Unwatched().Changed(Queries.Name()))
	return p, err
}

// authorizer returns the permissions with which the query runs for a caller.
func (p *plan) authorizer(caller acl.Authorizer) acl.Authorizer {
	if p.token != nil {
		return p.token
	}
	return caller
}

// find returns the requested query with its template rendered, or nil.
func (e *Execute) find(tx *state.Tx) (*Query, error) {
	q, err := resolve(tx, e.Name, e.Segment)
	if err != nil || q == nil || !e.Connect {
		return q, err
	}
	r := *q
	r.Service.Connect = true
	return &r, nil
}

// newResponse returns the result of a search, without its instances.
func (m *Manager) newResponse(s *Service, dns DNS) *Response {
	if s.Peer != "" {
		return &Response{Service: s.Service, DNS: dns, PeerName: s.Peer}
	}
	return &Response{Service: s.Service, DNS: dns, Datacenter: m.Datacenter}
}

// queryResponse returns the result of a query, without its instances.
func (m *Manager) queryResponse(q *Query) *Response {
	r := m.newResponse(&q.Service, q.DNS)
	r.FailsOver, r.ByIP = q.Service.Failover.enabled(), q.Service.Near == NearIP
	return r
}

// overrideNear sets ByIP for a request that has its own Near.
func (r *Response) overrideNear(near string) {
	if near != "" {
		r.ByIP = near == NearIP
	}
}

// health returns the health query whose instances s selects from.
func (s *Service) health() *catalog.ServiceHealth {
	return &catalog.ServiceHealth{Service: s.Service, Connect: s.Connect, Peer: s.Peer}
}

// searchCatalog stores the instances that s selects in r and returns their query index.
func (m *Manager) searchCatalog(tx *state.Tx, az acl.Authorizer, r *Response, s *Service) (uint64, error) {
	found, at, err := m.Catalog.Instances(tx, az, s.health())
	if err != nil {
		return 0, err
	}
	r.Filtered = found.Filtered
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

// matches reports whether an instance meets the query's health, tag and metadata conditions.
func (s *Service) matches(e *catalog.Entry) bool {
	return s.healthy(e.Checks) && s.matchesTags(e.Service.Tags) && containsMeta(e.Service.Meta, s.ServiceMeta) && containsMeta(e.Node.Meta, s.NodeMeta)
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
