package summary

import (
	"maps"
	"slices"
	"strings"

	"lictor/catalog"
)

// ExternalSourceKey is the metadata key that names the system which registered a service or an intention.
const ExternalSourceKey = "external-source"

// Of summarizes one service from its instances and sidecar proxies.
func Of(service string, entries []*catalog.Entry) *Summary {
	a := newAggregate(service)
	byNode := func(a, b *catalog.Entry) int { return strings.Compare(a.Node.Node, b.Node.Node) }
	for _, e := range slices.SortedStableFunc(slices.Values(entries), byNode) {
		if strings.EqualFold(e.Service.Service, service) {
			a.addInstance(e)
		} else {
			a.addProxy(e)
		}
	}
	return &a.finish().Summary
}

// An aggregate builds the summary of a service. Entries must be grouped by node, so that node checks count once.
type aggregate struct {
	*ListedService
	lastNode string
	tags     map[string]bool
}

func newAggregate(service string) *aggregate {
	return &aggregate{ListedService: &ListedService{Summary: Summary{Name: service}}, tags: map[string]bool{}}
}

func (a *aggregate) addInstance(e *catalog.Entry) {
	a.Kind, a.Datacenter, a.PeerName = e.Service.Kind, e.Node.Datacenter, e.Node.PeerName
	a.InstanceCount++
	a.Nodes = append(a.Nodes, e.Node.Node)
	a.ConnectNative = a.ConnectNative || e.Service.Connect.Native
	for _, tag := range e.Service.Tags {
		if !a.tags[tag] {
			a.tags[tag] = true
			a.Tags = append(a.Tags, tag)
		}
	}
	if source := e.Service.Meta[ExternalSourceKey]; source != "" && !slices.Contains(a.ExternalSources, source) {
		a.ExternalSources = append(a.ExternalSources, source)
	}
	a.addChecks(e)
}

func (a *aggregate) addProxy(e *catalog.Entry) {
	a.TransparentProxy = e.Service.Proxy.Mode == "transparent" && (a.TransparentProxy || !a.ConnectedWithProxy)
	a.ConnectedWithProxy = true
	a.addChecks(e)
}

func (a *aggregate) addChecks(e *catalog.Entry) {
	for _, c := range e.Checks {
		switch {
		case c.ServiceID == "" && e.Node.Node == a.lastNode:
		case c.Status == catalog.Passing:
			a.ChecksPassing++
		case c.Status == catalog.Warning:
			a.ChecksWarning++
		case c.Status == catalog.Critical:
			a.ChecksCritical++
		}
	}
	a.lastNode = e.Node.Node
}

func (a *aggregate) finish() *ListedService {
	slices.Sort(a.Nodes)
	a.Nodes = slices.Compact(a.Nodes)
	return a.ListedService
}

// aggregates holds an aggregate per service name.
type aggregates map[string]*aggregate

func (all aggregates) add(e *catalog.Entry) {
	all.get(e.Service.Service).addInstance(e)
	if destination := e.Service.Destination(); destination != "" && destination != e.Service.Service {
		all.get(destination).addProxy(e)
	}
}

func (all aggregates) get(service string) *aggregate {
	a := all[service]
	if a == nil {
		a = newAggregate(service)
		all[service] = a
	}
	return a
}

func (all aggregates) sorted() (services []*ListedService) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		services = append(services, all[name].finish())
	}
	return services
}
