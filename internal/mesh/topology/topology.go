// Package topology derives the upstreams and downstreams of a service from proxy registrations, gateway and routing config
// entries, and intentions.
package topology

import (
	"lictor/catalog"
	"lictor/catalog/summary"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// Service evaluates the package's queries on a server.
type Service struct {
	Datacenter   string
	DefaultAllow bool // connections that match no intention are allowed
	// InheritsDeny, if set, overrides DefaultAllow; see configentry.Service.
	InheritsDeny func(*state.Tx) bool
}

// withCurrentDefault returns s with the default policy that is in effect.
func (s Service) withCurrentDefault(tx *state.Tx) Service {
	s.DefaultAllow = s.DefaultAllow && (s.InheritsDeny == nil || !s.InheritsDeny(tx))
	return s
}

// Dump serves DumpQuery.
func (s Service) Dump(tx *state.Tx, az acl.Authorizer, q *Request) (Dump, uint64, error) {
	if err := acl.Require(az, acl.Service, q.Service, acl.Read); err != nil {
		return Dump{}, 0, err
	}
	if err := q.Validate(); err != nil {
		return Dump{}, 0, err
	}
	s = s.withCurrentDefault(tx)
	g := newGraph(s, tx, az, q.Service)
	var dump Dump
	var upstreams, downstreams sources
	if q.Kind == catalog.IngressGateway {
		upstreams, dump.Protocol = g.ingressUpstreams()
	} else {
		upstreams, dump.TransparentProxy = g.upstreams()
		downstreams, dump.Protocol = g.downstreams(), g.config.Protocol(q.Service)
	}
	dump.Upstreams, dump.Downstreams = g.edges(upstreams), g.edges(downstreams)
	for i, e := range dump.Upstreams {
		dump.Upstreams[i].Intention, _ = s.decide(g.config, q.Service, e.Service)
	}
	for i, e := range dump.Downstreams {
		dump.Downstreams[i].Intention, _ = s.decide(g.config, e.Service, q.Service)
	}
	dump.Filtered = g.filtered
	return dump, g.index, nil
}

// Summary serves SummaryQuery.
func (s Service) Summary(tx *state.Tx, az acl.Authorizer, q *Request) (Summary, uint64, error) {
	dump, index, err := s.Dump(tx, az, q)
	return Summary{Protocol: dump.Protocol, TransparentProxy: dump.TransparentProxy, Filtered: dump.Filtered,
		Upstreams: s.summarize(dump.Upstreams, q), Downstreams: s.summarize(dump.Downstreams, q)}, index, err
}

// summarize omits services without instances, unless routing config defines them.
func (s Service) summarize(edges []Edge, q *Request) []EdgeSummary {
	summaries := []EdgeSummary{}
	for _, e := range edges {
		service := summary.Of(e.Service, e.Entries, q.InstanceHealth)
		if e.Source == FromRoutingConfig {
			service.Datacenter = s.Datacenter
		} else if len(e.Entries) == 0 {
			continue
		}
		summaries = append(summaries, EdgeSummary{Summary: *service, Source: e.Source, Intention: e.Intention})
	}
	return summaries
}

// PeeredServices serves PeeredServicesQuery. Mesh traffic between peers is not supported, so the list is empty and never changes.
func (Service) PeeredServices(*state.Tx, acl.Authorizer, *struct{}) ([]string, uint64, error) {
	return nil, 1, nil
}
