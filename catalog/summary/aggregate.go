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
func Of(service string, entries []*catalog.Entry, instanceHealth bool) *Summary {
	a := newAggregate(service, &ServicesRequest{InstanceHealth: instanceHealth})
	sidecars := findSidecars(entries)
	byNode := func(a, b *catalog.Entry) int { return strings.Compare(a.Node.Node, b.Node.Node) }
	for _, e := range slices.SortedStableFunc(slices.Values(entries), byNode) {
		if strings.EqualFold(e.Service.Service, service) {
			a.addInstance(e)
			a.health.add(e, sidecars[placement{e.Node.Node, e.Service.Service}])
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
	health   InstanceHealth
	options  *ServicesRequest
}

func newAggregate(service string, options *ServicesRequest) *aggregate {
	return &aggregate{ListedService: &ListedService{Summary: Summary{Name: service}}, tags: map[string]bool{}, options: options}
}

func (a *aggregate) addInstance(e *catalog.Entry) {
	a.Kind, a.Datacenter, a.PeerName = e.Service.Kind, e.Node.Datacenter, e.Node.PeerName
	a.InstanceCount++
	if !a.options.OmitNodes {
		a.Nodes = append(a.Nodes, e.Node.Node)
	}
	a.addLabels(e.Service.Tags, e.Service.Meta[ExternalSourceKey], e.Service.Connect.Native)
	a.addChecks(e)
}

// addLabels adds the properties of an instance that are not counted. It is idempotent.
func (a *aggregate) addLabels(tags []string, source string, native bool) {
	a.ConnectNative = a.ConnectNative || native
	for i, tag := range tags {
		if known := i < len(a.Tags) && a.Tags[i] == tag; !known && !a.tags[tag] { // most instances repeat the tags of the first
			a.tags[tag] = true
			a.Tags = append(a.Tags, tag)
		}
	}
	if source != "" && !slices.Contains(a.ExternalSources, source) {
		a.ExternalSources = append(a.ExternalSources, source)
	}
}

func (a *aggregate) addProxy(e *catalog.Entry) {
	a.addProxyMode(e.Service.Proxy.Mode == "transparent")
	a.addChecks(e)
}

// addProxyMode records that the service has a sidecar proxy. It is idempotent.
func (a *aggregate) addProxyMode(transparent bool) {
	a.TransparentProxy = transparent && (a.TransparentProxy || !a.ConnectedWithProxy)
	a.ConnectedWithProxy = true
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
	if a.options.InstanceHealth {
		a.InstanceHealth = new(a.health)
	}
	return a.ListedService
}

// aggregates holds an aggregate per service name, for the instances of one cluster.
type aggregates struct {
	byName  map[string]*aggregate
	options *ServicesRequest
}

func newAggregates(options *ServicesRequest) aggregates {
	return aggregates{map[string]*aggregate{}, options}
}

// add adds the entries of one or more whole nodes. It does not retain them.
func (all aggregates) add(entries []*catalog.Entry) {
	var sidecars map[placement][]*catalog.Entry
	if all.options.InstanceHealth {
		sidecars = findSidecars(entries)
	}
	for _, e := range entries {
		a := all.get(e.Service.Service)
		a.addInstance(e)
		if all.options.InstanceHealth {
			a.health.add(e, sidecars[placement{e.Node.Node, e.Service.Service}])
		}
		if destination := e.Service.Destination(); destination != "" && destination != e.Service.Service {
			all.get(destination).addProxy(e)
		}
	}
}

// link records which services are behind which gateways. Call it after adding all entries.
func (all aggregates) link(links []*catalog.GatewayService) {
	for _, link := range links {
		gateway := all.byName[link.Gateway.Name]
		if gateway == nil || gateway.InstanceCount == 0 {
			continue
		}
		gateway.GatewayConfig.AssociatedServiceCount++
		if service := all.byName[link.Service.Name]; service != nil && service.InstanceCount > 0 {
			service.ConnectedWithGateway = true
		}
	}
}

func (all aggregates) get(service string) *aggregate {
	a := all.byName[service]
	if a == nil {
		a = newAggregate(service, all.options)
		all.byName[service] = a
	}
	return a
}

func (all aggregates) sorted() (services []*ListedService) {
	for _, name := range slices.Sorted(maps.Keys(all.byName)) {
		services = append(services, all.byName[name].finish())
	}
	return services
}
